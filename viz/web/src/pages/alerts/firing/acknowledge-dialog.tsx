// The dialog that acknowledges one alert or several.

import { post } from "../../../api/client";
import type { FiringAlert } from "../../../api/generated";
import type { Params } from "../../../api/route-types";
import { FormDialog } from "../../../ui/dialog";
import { FieldRow, SelectField, TextField } from "../../../ui/field";
import { counted } from "../../../ui/format";
import { useKeptFields } from "../../../ui/kept-fields";
import { Hint } from "../../../ui/status";
import { confirmChange } from "../../../ui/toast";
import { AuthorField, authorName, rememberAuthor } from "../author";
import { DURATIONS } from "../durations";
import { AlertSample } from "../parts";

interface AcknowledgeDialogProps {
  /** Names the alerts in the title. */
  subject: string;
  /** The request fields that select the alerts. */
  target: Params<"POST", "/api/strobe/v1/alerts/ack">;
  /** Some of the `total` alerts. */
  alerts: FiringAlert[];
  total: number;
}

export function AcknowledgeDialog({ subject, target, alerts, total }: AcknowledgeDialogProps) {
  const { values, bind } = useKeptFields(`acknowledgement ${JSON.stringify(target)}`, {
    by: authorName(),
    comment: "",
    duration: "",
    remind: "",
  });

  const submit = async () => {
    const fields = { ...target, ...values, duration: values.duration || null, remind: values.remind || null };
    const { acknowledged } = await post("/api/strobe/v1/alerts/ack", fields);
    rememberAuthor(values.by);
    confirmChange(`Acknowledged ${counted(acknowledged, "alert")}.`);
  };
  return (
    <FormDialog title={`Acknowledge ${subject}`} verb="Acknowledge" onSubmit={submit}>
      <AlertSample alerts={alerts} total={total} />
      <Hint>Shows others that you are handling it, and stops repeat notifications and escalation.</Hint>
      <AuthorField {...bind("by")} />
      <TextField label="Comment" placeholder="optional" autofocus={authorName() !== ""} {...bind("comment")} />
      <FieldRow>
        <SelectField label="Duration" choices={{ "": "Until resolved", ...DURATIONS }} {...bind("duration")} />
        <SelectField label="Remind every" choices={{ "": "No reminder", ...DURATIONS }} {...bind("remind")} />
      </FieldRow>
    </FormDialog>
  );
}
