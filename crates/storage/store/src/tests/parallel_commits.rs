//! A writer with helper threads stores what one without them does.

use super::*;
use crate::names::SampleBatch;
use strobe_wire::helper_threads::HelperThreads;

#[test]
fn helpers_change_neither_the_samples_nor_the_sealed_bytes() {
    let [alone, helped] = [0, 3].map(|helper_count| {
        let place = Place::new(&format!("helpers-{helper_count}"));
        let (store, mut writer, _) = place.open();
        writer.set_helpers(HelperThreads::start("test", helper_count).unwrap());

        for step in 0..150_u32 {
            (1..9).for_each(|host| write_row(&mut writer, HostId(host), step.into()));

            // Pods come and go, and each sample is repeated with another value, which must lose.
            for value in [f64::from(step), -1.0] {
                let mut batch = SampleBatch::default();
                for number in 0..140 {
                    let [metric, pod] =
                        [number / 7, number % 7 + step / 20].map(|it| format!("n{it}"));
                    let handle = store
                        .series_handle([("__name__", &*metric), ("instance", &*pod)].into_iter());
                    batch.push(handle, [(T0 + i64::from(step) * 1000, value)]);
                }
                store.encode_batch(&mut batch);
                writer.append_batch(batch, Durability::Wal).unwrap();
            }
            if step % 3 == 2 {
                writer.commit(T0).unwrap();
            }
        }

        let samples = dump(&store);
        assert_eq!(samples.iter().map(|(_, it)| it.len()).sum::<usize>(), 150 * (16 + 140));

        // What helpers have encoded is replayed.
        let sample_count = store.counts().samples;
        drop((store, writer));
        let (store, mut writer, _) = place.open();
        assert!(dump(&store) == samples);

        writer.settle(T0 + 700_000).unwrap();
        let sealed = fs::read(&files(&place.0.join("segments"), "seg")[0]).unwrap();
        (samples, sample_count, sealed)
    });
    assert!(alone == helped);
}
