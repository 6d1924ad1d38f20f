//! Documents, and the trees or errors that they give.

use super::parse;
use expect_test::expect;

fn read(text: impl AsRef<[u8]>) -> String {
    parse("f.yml", text.as_ref())
        .map_or_else(|why| why.to_string(), |node| node.to_json().to_string())
}

#[test]
fn documents_give_trees_or_errors_with_their_place() {
    let documents = [
        "# nothing",
        "---\na: [1, '1', 010, no, ~, 'null']\n---\n",
        "a: &a {x: 1, y: 1}\nb: &b {x: 2, z: 2}\nc: {<<: [*a, *b], y: 3}",
        "a: |\n  text",
        "a: 1\nb: 2\na: 3",
        "a: {{ $value }}",
        "a: &a [*a]",
        "a: 1\n---\nb: 2",
        "a:\n\tb: 1",
        "\"\\e\": 1\n\"\\e\": 2",
    ];
    expect![[r#"
        null
        {"a":[1,"1","010","no",null,"null"]}
        {"a":{"x":1,"y":1},"b":{"x":2,"z":2},"c":{"x":1,"y":3,"z":2}}
        {"a":"text"}
        f.yml:3:1: `a` is already set on line 1
        f.yml:1:5: put quotes around text that begins with `{{`
        f.yml:1:8: an alias cannot be used inside its own anchor
        f.yml:3:1: a second YAML document begins here; move it to a separate file
        f.yml:2:2: invalid YAML: tabs disallowed within this context (block indentation)
        f.yml:2:1: `\u{1b}` is already set on line 1"#]]
    .assert_eq(&documents.map(read).join("\n"));
}

#[test]
fn files_read_the_same_however_they_were_saved() {
    let windows = "\u{feff}a: |\r\n  é\r\n  b\r\n";
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for saved in [windows.as_bytes(), &utf16] {
        assert_eq!(read(saved), r#"{"a":"é\nb\n"}"#);
    }
    assert_eq!(read(b"a: |\n  \xe9\n"), "f.yml: line 2 is not UTF-8: save the file as UTF-8");
}

#[test]
fn aliases_count_towards_size_and_depth() {
    let chain = |copies: usize| {
        let level = |n: usize| format!("- &a{} [{}]\n", n + 1, format!("*a{n},").repeat(copies));
        format!("- &a0 x\n{}", (0..200).map(level).collect::<String>())
    };
    assert!(read(chain(9)).contains("too many values"));
    assert!(read(chain(1)).contains("nested more than 100 deep"));
}

#[test]
fn unknown_keys_are_named_and_values_are_not() {
    let check = |text: &str| {
        let node = parse("f.yml", text.as_bytes()).unwrap();
        node.check_keys("a login", &["user", "password"]).unwrap_err().to_string()
    };
    let documents = ["user: a\npasword: secret", "token: secret", "{password:secret}", "secret"];
    expect![[r#"
        f.yml:2:1: unknown key `pasword` in a login; did you mean `password`?
        f.yml:1:1: unknown key `token` in a login; valid keys are user, password
        f.yml:1:2: put a space after `password:`
        f.yml:1:1: expected `key: value` lines, found text"#]]
    .assert_eq(&documents.map(check).join("\n"));
}
