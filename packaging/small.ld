/* Nothing unwinds in an agent that aborts when it panics: the tables for it, a tenth of a small agent, are left
   out. Those of the C start files stay, which refer to them. */
SECTIONS { /DISCARD/ : { *(EXCLUDE_FILE(*crt*.o) .eh_frame) *(.gcc_except_table .gcc_except_table.*) } }
INSERT BEFORE .init;

/* The table for P-256 is aligned to a page. Among the other constants, up to a page of padding would precede it. */
SECTIONS { .rodata : { *(.rodata.ecp_nistz256_precomputed) *(.rodata .rodata.*) } }
INSERT BEFORE .text;
