//! Embeds the dashboard: the files of `web/dist`, which `make web` builds, or else a bundle built here.
//!
//! No `make` runs before `cargo install`, so this script can run npm itself. With `STROBE_DASHBOARD=none`
//! the program serves a placeholder page and needs no npm.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    let web = PathBuf::from(env::var("CARGO_MANIFEST_DIR").map_err(io::Error::other)?).join("web");
    let out = PathBuf::from(env::var("OUT_DIR").map_err(io::Error::other)?);
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-env-changed=STROBE_DASHBOARD");

    let code = if env::var_os("STROBE_DASHBOARD").is_some_and(|wanted| wanted == "none") {
        embed(None)?
    } else if web.join("dist/index.html").exists() {
        println!("cargo::rerun-if-changed={}", web.join("dist").display());
        embed(Some(&web.join("dist")))?
    } else {
        // Watch the whole folder, so that a `dist` that appears later is noticed too.
        println!("cargo::rerun-if-changed={}", web.display());
        println!("cargo::rerun-if-changed={}", web.join(RUNBOOKS).display());
        match bundle(&web, &out.join("web")) {
            Ok(dist) => embed(Some(&dist))?,
            Err(error) => {
                // `cargo::error` fails the build although the script succeeds.
                println!(
                    "cargo::error=the dashboard needs npm of Node.js 18 or newer. Install it, or build \
                     without a dashboard: STROBE_DASHBOARD=none. ({error})"
                );
                return Ok(());
            }
        }
    };
    fs::write(out.join("assets.rs"), code)
}

/// Bundles a copy of `web` in `build_dir`, since a build script must not write to the sources. Returns the
/// folder of the result.
fn bundle(web: &Path, build_dir: &Path) -> io::Result<PathBuf> {
    if build_dir.exists() {
        fs::remove_dir_all(build_dir)?;
    }
    copy(web, build_dir)?;

    for arguments in [&["ci", "--omit=dev", "--no-audit", "--no-fund"][..], &["run", "build"]] {
        // The runbooks lie outside the copied folder, so the bundler is told where they are.
        let mut npm = Command::new("npm");
        npm.args(arguments).current_dir(build_dir).env("STROBE_RUNBOOKS", web.join(RUNBOOKS));

        let failure = match npm.output() {
            Ok(output) if output.status.success() => continue,
            Ok(output) => {
                String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned()
            }
            Err(error) => error.to_string(),
        };
        return Err(io::Error::other(format!(
            "`npm {}`: {}",
            arguments.join(" "),
            failure.lines().collect::<Vec<_>>().join(" "),
        )));
    }
    Ok(build_dir.join("dist"))
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        if !source.is_dir() {
            fs::copy(&source, &target)?;
        } else if entry.file_name() != "node_modules" && entry.file_name() != "test" {
            copy(&source, &target)?;
        }
    }
    Ok(())
}

/// Returns the Rust source of the table of the files below `dist`.
fn embed(dist: Option<&Path>) -> io::Result<String> {
    let mut code = String::from("pub(crate) static ASSETS: &[Asset] = &[\n");
    if let Some(dist) = dist {
        let mut files = Vec::new();
        collect(dist, &mut files)?;
        files.sort();

        // A `.gz` file is a variant of its original, not an asset of its own.
        for file in
            files.iter().filter(|file| !file.extension().is_some_and(|e| e == "gz" || e == "map"))
        {
            let gzip = PathBuf::from(format!("{}.gz", file.display()));
            let gzip = files.contains(&gzip).then_some(gzip);
            entry(&mut code, dist, file, gzip.as_deref())?;
        }
    }
    code.push_str("];\n");
    Ok(code)
}

fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, files)?;
        } else {
            files.push(path);
        }
    }
    Ok(())
}

fn entry(code: &mut String, dist: &Path, file: &Path, gzip: Option<&Path>) -> io::Result<()> {
    let name = file.strip_prefix(dist).map_err(io::Error::other)?;
    let body = fs::read(file)?;

    // FNV-1a is enough: the hash is an ETag and protects nothing.
    let hash = body.iter().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    });
    let gzip = gzip.map_or_else(
        || "None".to_owned(),
        |path| format!("Some(include_bytes!({:?}))", path.display().to_string()),
    );

    writeln!(
        code,
        "    Asset {{ path: {:?}, etag: \"{hash:016x}\", body: include_bytes!({:?}), gzip: {gzip} }},",
        format!("/{}", name.display()),
        file.display().to_string(),
    )
    .map_err(io::Error::other)
}

/// The runbooks that the dashboard serves, relative to `web`.
const RUNBOOKS: &str = "../../docs/runbooks.md";
