//! Single sign-on: with a real provider, and with a mock that gives the answers which a real one would not.

mod bad_answers;
mod mock_provider;
mod people;
mod providers;
mod real_provider;
