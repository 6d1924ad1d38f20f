//! The English that programmers write into log statements.
//!
//! Two lines that differ in `started` and `stopped` come from two statements, and two that differ in `anna` and `ben`
//! from one. Counting cannot tell these cases apart, but knowing the words can. An unlisted word, which includes all of
//! other languages, is taken for a possible name.

use foldhash::HashMap;
use std::sync::LazyLock;

/// What a word suggests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WordKind {
    /// Says that something went wrong.
    Trouble,
    /// Is often followed by a name, as `user` is.
    Introducer,
    /// Is sometimes followed by a name, as `from` is.
    Preposition,
    /// Is `true` or `false`.
    Boolean,
    /// Is usually part of a statement.
    Common,
    /// May be a name.
    Unknown,
}

/// Classifies a word, in any case and inflection.
pub(crate) fn word_kind(word: &str) -> WordKind {
    if word.ends_with("Exception") || word.ends_with("Error") {
        return WordKind::Trouble;
    }
    let mut buffer = [0; WORD_BYTES_MAX];
    let Some(lower) = buffer.get_mut(..word.len()) else { return WordKind::Unknown };
    lower.copy_from_slice(word.as_bytes());
    lower.make_ascii_lowercase();
    let lower = &*lower;

    if let Some(kind) = WORDS.get(lower) {
        return *kind;
    }
    let stems = [&b"s"[..], b"es", b"d", b"ed", b"ing"].map(|suffix| lower.strip_suffix(suffix));
    match stems.iter().flatten().filter(|stem| stem.len() > 2).find_map(|stem| WORDS.get(stem)) {
        Some(WordKind::Trouble) => WordKind::Trouble,
        Some(_) => WordKind::Common,
        None if has_english_suffix(word, lower) => WordKind::Common,
        None => WordKind::Unknown,
    }
}

fn has_english_suffix(word: &str, lower: &[u8]) -> bool {
    let is_identifier = word.bytes().skip(1).any(|byte| !byte.is_ascii_lowercase())
        && !word.bytes().all(|byte| byte.is_ascii_uppercase());
    let mut suffixes =
        ["ed", "ing", "tion", "sion", "ment", "able", "ible", "ully", "ally", "ize"].iter();
    !is_identifier && lower.len() > 5 && suffixes.any(|suffix| lower.ends_with(suffix.as_bytes()))
}

static WORDS: LazyLock<HashMap<&[u8], WordKind>> = LazyLock::new(|| {
    let lists = [
        (COMMON, WordKind::Common),
        (INTRODUCERS, WordKind::Introducer),
        ("as by for from on to via", WordKind::Preposition),
        ("true false", WordKind::Boolean),
        (TROUBLE, WordKind::Trouble),
    ];
    let entries = lists.into_iter().flat_map(|(list, kind)| {
        list.split_ascii_whitespace().map(move |word| (word.as_bytes(), kind))
    });
    entries.collect()
});

const WORD_BYTES_MAX: usize = 24;

const TROUBLE: &str = "
    abort assertion bad broken bug can't cannot corrupt corruption couldn't crash crit critical deadlock
    denied died dropped emerg err error exceed exception exhausted fail failure fatal fault forbidden illegal
    incorrect insufficient invalid killed leak lost malformed mismatch missing oom oops overflow panic panicked
    refused refusing rejected segfault severe stuck timed timeout timeouts traceback unable unauthorized unavailable
    uncaught unexpected unhandled unhealthy unreachable unrecoverable unresponsive unsupported violation warn
    warning wrong";

const INTRODUCERS: &str = "
    account alias app application bucket called channel class client cluster collection command component container
    customer database db device dir directory disk domain driver element entry event field file folder function
    group handler hook host hostname id image index instance interface item job key label lock member method model
    module name named namespace node object option owner package parameter partition path peer plugin pod policy
    pool process profile program project property provider queue region resource role route rule schema server
    service session site source table tag target task tenant thread topic type unit user username variable volume
    worker zone";

const COMMON: &str = "
    a about above absent absolute accept access ack acquire across action activate active actual adapter add address
    adjust advance after again against agent ahead alarm alert algorithm align alive all allocate allow almost along
    already also alter always amount an and announce another answer any appear append apply approve archive are area
    argument around array arrive ask assign assume async at attach attempt attribute audio auth authenticate
    authorize auto automatic available average avoid await back background backup balance bandwidth bar barrier base
    basic batch battery be because become been before begin behind being below best better between big binary bind
    bit blank block board body book boot both bottom bound boundary branch break bridge bring broadcast browser
    buffer build built bulk bundle bus busy but button bypass byte cache calculate call callback can cancel
    candidate capability capacity capture card case catalog catch cause cell certificate chain change character
    charge check checkpoint child choose chunk circuit claim clean cleanup clear clock clone close code cold collect
    color column combine come commit compact compare compile complete compress compute concurrent condition config
    configure confirm connect consistent console constant consume consumer contact contain content context continue
    control controller convert cookie coordinator copy core correct cost could count counter cover cpu create
    credential current cursor custom cycle daemon data date day deactivate dead deadline debug decide declare decode
    decompress decrease decrypt default defer define delay delete deliver demote deny depend dependency deploy depth
    dequeue describe descriptor destination destroy detach detail detect determine did didn't difference different
    digest direct dirty disable discard disconnect discover dispatch display distance do document does doesn't don't
    done double down download downstream drain draw drop due dump duplicate duration during dynamic each early edge
    edit effect either elapse elect else emit empty enable encode encrypt end endpoint enforce engine enough enqueue
    ensure enter entity environment epoch equal establish estimate evaluate even ever every evict exact example
    except exchange exclude exclusive execute executor exist exit expand expect expire explicit export extend
    extension external extra extract factor factory fall fallback far fast feature feed fetch few fill filter final
    find finish fire firmware first fit fix flag float floor flow flush focus follow follower force foreground fork
    form format forward found fragment frame free freeze frequency fresh front full further future garbage gateway
    gather general generate generic get give global go good got graceful grant graph guard had half halt handle hang
    happen hard hardware has hash have head header health healthy heap heartbeat height help here hidden hide high
    hint history hit hold home hour how identify identity idle if ignore immediate implement import in inactive
    inbound include incomplete increase increment indicate info inherit init initial inject inner input insert
    inside inspect install instead integer intent internal interrupt interval into invalidate invoke is isn't issue
    it its join just keep kill kind know known language large last late latency later latest launch layer layout
    lazy lead leader learn lease least leave left legacy length less let level library license life lifetime light
    like limit line link list listen listener live load loader local locate log logger logic logical login logout
    long look lookup loop low lower machine main maintain major make manage manager manual many map mark mask master
    match matrix max maximum may mean measure media medium meet memory menu merge message metadata metric middle
    migrate min minimum minor minute mirror miss mix mode modify monitor month more most mount move much multiple
    must mute native near need negative negotiate neither nest network never new next no none nor normal not note
    nothing notice notify now number observe obtain occur of off offer offline offset often ok old omit once one
    online only open operate operator optional or order origin original other our out outbound output outside over
    overall overlap override overwrite own packet page pair panel parallel parent parity parse part partial pass
    passive password patch pattern pause payload peak per percent perform period permanent permission permit persist
    persistent phase physical pick piece pin ping pipe pipeline place plain plan platform play please point pointer
    poll pop port position positive possible post potential power prefer prefix prepare present press pressure
    prevent previous primary print priority private probe proceed processor produce producer progress promote prompt
    propose protect protocol provide proxy prune public publish pull purge push put query quick quiet quit quorum
    quota raise random range rank rate rather ratio raw reach read reader ready real reason reboot rebuild receive
    receiver recent reclaim recognize reconnect record recover recv redirect reduce refer reference refresh register
    regular reject relative relay release reload remain remote remount remove rename render renew repair repeat
    replace replay replica replicate reply report repository request require reserve reset resize resolve response
    rest restart restore restrict result resume retain retrieve retry return reuse reverse revert review revoke
    right ring roll rollback rotate round router routine row run running runtime safe same sample save scale scan
    schedule scheduler scope score screen script seal search second secondary secret section sector secure security
    see seek seem seen segment select self send sender sensor sent separate sequence serial serve set setting setup
    several shard share shell shift short should show shrink shut shutdown side sign signal silent simple since
    single sink size skip sleep slot slow small snapshot so socket soft software some sort space spawn special
    specific specify speed spill split stable stack stage stale standard standby start startup state static
    statistic status stay steal step still stop storage store strategy stream strict string structure style subject
    submit subscribe succeed success successful such suffix sum summary supply support suppress sure surface suspend
    swap sweep switch symbol sync synchronize syntax system tail take taken tell temperature template temporary term
    terminate text than that the their them then there these they think third this those though threshold throttle
    through throw tick ticket time timer timestamp today together token too took tool top total touch trace track
    traffic transfer transform translate transmit transport treat tree trigger trim truncate trust try tunnel turn
    twice two unbind under uninstall unique unknown unless unload unlock unmount unpack unregister unset unsubscribe
    until unused up update upgrade upload upon upper upstream usage use using valid validate value vector verify
    version video view virtual visible visit voltage vote wait wake wakeup walk want warm was watch way we weak week
    weight well were what when where whether which while who whole why wide width will window wipe wire with within
    without won't word work would wrap write writer written wrote year yes yet yield you your zero";
