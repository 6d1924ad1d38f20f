//! Pages and selectors of `/api/v1/rules`, with and without a scope.

use super::teams::SHOP;
use crate::access::client::{HttpClient, encode_form};
use crate::access::support::{TestStrobe, until_available};
use serde_json::json;

#[test]
fn rules_are_selected_and_paged() {
    let strobe = TestStrobe::start("label-rule-pages", &[]);
    let all = strobe.with_key(&strobe.create_key("all", "operator", ""));
    let shop = strobe.with_key(&strobe.create_key("shop", "viewer", SHOP));
    let others = strobe.with_key(&strobe.create_key("others", "viewer", r#"team!="bank""#));
    let teams =
        [["a", "shop"], ["b", "bank"], ["c", "shop"], ["d", "post"], ["e", "{{ $labels.x }}"]];
    let groups = teams.map(|[name, team]| {
        json!({ "name": name, "rules": [{ "alert": name, "expr": "x", "labels": { "team": team } }] })
    });
    let file = json!({ "name": "teams.yml", "yaml": json!({ "groups": groups }).to_string() });
    until_available(|| all.post_json("rules/save", &file));

    let (one, two) = (("group_limit", "1"), ("group_limit", "2"));
    assert_eq!(pages(&all, &[two]), ["ab", "cd", "e"]);
    assert_eq!(
        pages(&all, &[two, ("match[]", "{team='bank'}"), ("match[]", "{team=~'p.*'}")]),
        ["bd"]
    );
    assert_eq!(pages(&shop, &[one]), ["a", "c"]);
    assert_eq!(pages(&others, &[]), ["acd"]);

    let hidden = all.json("/api/v1/rules?group_limit=1")["data"]["groupNextToken"].clone();
    let hidden = format!("group_limit=1&group_next_token={}", hidden.as_str().unwrap());
    for query in ["group_limit=0", "group_next_token=1", "match[]=sum(x)", &hidden] {
        assert_eq!(shop.get(&format!("/api/v1/rules?{query}")).status, 400, "{query}");
    }
}

/// Returns the names of the groups of each page, run together.
fn pages(client: &HttpClient, form: &[(&str, &str)]) -> Vec<String> {
    let (mut pages, mut next) = (Vec::new(), Some(String::new()));
    while let Some(token) = next.filter(|_| pages.len() < 10) {
        let page =
            client.json(&format!("/api/v1/rules?group_next_token={token}&{}", encode_form(form)));
        let groups = page["data"]["groups"].as_array().expect("a list").iter();
        pages.push(groups.filter_map(|group| group["name"].as_str()).collect());
        next = page["data"]["groupNextToken"].as_str().map(str::to_owned);
    }
    pages
}
