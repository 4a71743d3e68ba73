//! Generates the pages of `docs/reference` from the definitions in the code, and fails where a page is out of date.
//!
//! `UPDATE=1` writes them, as `make generate` does.

mod markdown;
mod commands;
mod resources;
mod settings;
mod views;

use clap::CommandFactory;

fn assert_current(name: &str, page: &str) {
    let path = format!("../docs/reference/{name}.md");
    let page = format!("<!-- Generated from the code; `make generate` writes it. -->\n{page}");
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    assert!(std::fs::read_to_string(&path).unwrap_or_default() == page, "{path} is old: run `make generate`");
}

#[test]
fn the_page_of_commands_is_current() {
    assert_current("commands", &commands::page(crate::Cli::command()));
}

#[test]
fn the_page_of_resources_is_current() {
    assert_current("resources", &resources::page(&crds::definitions_as_json()));
}

#[test]
fn the_page_of_settings_is_current() {
    assert_current("settings", &settings::page(router::session::config::parameter::PARAMETERS));
}

#[test]
fn the_page_of_views_is_current() {
    assert_current("meridian-catalog", &views::page(views::DEFINITIONS, views::DESCRIPTIONS));
}
