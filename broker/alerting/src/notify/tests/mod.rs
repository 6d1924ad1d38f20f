//! Sends real messages to servers on loopback: mocks of the services, Exim and Alertmanager.
//!
//! Every channel here has its URL set to such a server, so that nothing reaches a real service.

mod fixture;
mod mock_service;

mod alertmanager;
mod answers;
mod certificates;
mod chart;
mod command;
mod http;
mod mail;
mod oauth2;
mod proxies;
mod services;
