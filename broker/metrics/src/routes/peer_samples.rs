//! Serves this broker's part of another broker's query.

use crate::MetricServices;
use crate::query_service::QueryService;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_broker_base::peers::question::SampleQuestion;
use strobe_broker_base::system::clock::wall_ms;
use strobe_promql::CallerHandle;
use strobe_wire::message::ApiResponse;

pub(crate) fn page(call: &ServiceCall<'_, MetricServices>) -> Result<ApiResponse, ServiceError> {
    let own_gap = call.services.writes.health.peer_warning();
    Ok(answer(&call.services.queries, &call.request.body, own_gap, call.caller))
}

/// `own_gap` is a warning about what the store of `queries` may lack.
pub fn answer(
    queries: &QueryService,
    body: &[u8],
    own_gap: Option<String>,
    caller: &CallerHandle,
) -> ApiResponse {
    // Errors are bare text here, because the asking broker quotes them in its query's warnings.
    let (wanted, labels) = match SampleQuestion::decode(body) {
        Ok(SampleQuestion::Page(wanted)) => (wanted, None),
        Ok(SampleQuestion::Labels(wanted, labels)) => (wanted, Some(labels)),
        Ok(SampleQuestion::EndSearch(question)) => {
            return match queries.local_store().answer_end_search(&question) {
                Ok(answer) => response::bytes(200, answer),
                Err(why) => response::bytes(400, why.to_string()),
            };
        }
        // Such an answer has no room for a warning. After an empty one the asker fetches pages instead.
        Ok(SampleQuestion::Standing(_)) if own_gap.is_some() => return response::bytes(200, []),
        Ok(SampleQuestion::Standing(question)) => {
            let answer = queries.run(caller, |query| {
                let deadline = query.deadline.within(STANDING_TURN_MS);
                query.engine.answer_standing(&question, query.limits, deadline)
            });
            return response::bytes(200, answer);
        }
        Err(why) => return response::bytes(400, why.to_string()),
    };

    queries.local_store().note_wall_time(wall_ms());
    let store = queries.local_store().for_peer(wanted.shares);
    own_gap.into_iter().for_each(|warning| store.note(warning));
    let is_abandoned = &|| caller.has_left();
    let page = match &labels {
        Some(labels) => store.page_of_labels(&wanted, labels, is_abandoned),
        None => store.page(&wanted, is_abandoned),
    };
    match page {
        Ok(body) => response::bytes(200, body),
        Err(why) => response::bytes(422, why.to_string()),
    }
}

/// After this long the asker is told to ask again, well before it would take this broker for silent.
const STANDING_TURN_MS: u64 = 250;
