//! Has no code. Its manifest makes the tests of one crate use the same build of each dependency as those of the
//! whole workspace.
