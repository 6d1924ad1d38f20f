//! A pool with one thread for each scrape in progress, so that a target which hangs delays no other.
//!
//! The most recently idle thread gets the next scrape: few are ever used, and the others end. A quarter of the pool is
//! reserved for targets that are up. Nobody joins these threads.

use crate::ScrapeService;
use crate::slot::{ConnectionUse, DueScrape};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_broker_base::system::threads::{lock, spawn};

pub(super) struct ScrapeWorkers {
    service: Arc<ScrapeService>,
    pool: Arc<Mutex<WorkerPool>>,
    /// The descriptors that scrapes in progress may use, and as many again for idle connections.
    sockets_max: usize,
}

#[derive(Default)]
struct WorkerPool {
    idle: Vec<Arc<SyncSender<WorkerTask>>>,
    busy_count: usize,
}

struct WorkerTask {
    /// An idle worker holds none, which would keep a stopped broker's store open.
    service: Arc<ScrapeService>,
    scrape: DueScrape,
    connection: ConnectionUse,
}

impl ScrapeWorkers {
    pub(super) fn new(service: Arc<ScrapeService>) -> Self {
        let files_max = hugepage_config::available::open_files().min(FILES_WANTED);
        Self { service, pool: Arc::default(), sockets_max: files_max / 3 }
    }

    pub(super) fn has_room(&self, is_healthy: bool) -> bool {
        let count_max = self.sockets_max.min(THREADS_MAX);
        lock(&self.pool).busy_count < if is_healthy { count_max } else { count_max / 4 * 3 }
    }

    /// Returns the scrape if no thread can be started.
    pub(super) fn start(&self, scrape: DueScrape, target_count: usize) -> Option<DueScrape> {
        let mut pool = lock(&self.pool);
        let Some(worker) = pool.idle.pop().or_else(|| self.add_worker()) else {
            return Some(scrape);
        };
        pool.busy_count += 1;
        drop(pool);

        // Ids are uniform, so this picks about as many targets as there are sockets.
        let is_kept = scrape.planned.id.0 % (target_count.max(1) as u64) < self.sockets_max as u64;
        let connection = if is_kept { ConnectionUse::Keep } else { ConnectionUse::Close };
        lock(&scrape.planned.slot.status).is_busy = true;
        let sent =
            worker.send(WorkerTask { service: Arc::clone(&self.service), scrape, connection });
        assert!(sent.is_ok(), "a worker ends only while it is listed as idle");
        None
    }

    fn add_worker(&self) -> Option<Arc<SyncSender<WorkerTask>>> {
        let (sender, tasks) = sync_channel(1);
        let sender = Arc::new(sender);
        let own = Arc::clone(&sender);
        let pool = Arc::clone(&self.pool);
        spawn("strobe-scrape", move || work(&pool, &own, &tasks)).ok().map(|_| sender)
    }
}

fn work(pool: &Mutex<WorkerPool>, own: &Arc<SyncSender<WorkerTask>>, tasks: &Receiver<WorkerTask>) {
    loop {
        let has_worked = tasks
            .recv_timeout(IDLE_MAX)
            .map(|task| task.scrape.run(&task.service, task.connection))
            .is_ok();
        let mut pool = lock(pool);
        if has_worked {
            pool.busy_count -= 1;
            pool.idle.push(Arc::clone(own));
        } else if let Some(at) = pool.idle.iter().position(|it| Arc::ptr_eq(it, own)) {
            pool.idle.remove(at);
            return;
        }
    }
}

const THREADS_MAX: usize = 2048;
const FILES_WANTED: usize = 65_536;
const IDLE_MAX: Duration = Duration::from_secs(30);
