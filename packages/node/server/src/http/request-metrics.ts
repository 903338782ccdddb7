import { errorName, type Exposition, histogram, type MetricFamily, PRODUCE_PHASES } from '@millrace/base'
import type { Traffic } from '@millrace/kafka-api'

const DURATION = histogram(
  'millrace_request_duration_seconds',
  ['api'],
  'Time from the start of a request to its response, without the time in which a fetch waited for records.',
)
const PHASE = histogram(
  'millrace_produce_phase_seconds',
  ['phase'],
  'Time for which a produce request waited for the event loop, the transaction coordinator, the disk, the followers or a quota.',
)
const FOLLOWER = histogram(
  'millrace_produce_follower_wait_seconds',
  ['follower'],
  'Time for which a produce request waited for its followers, by the broker that acknowledged last.',
)
const ERRORS: MetricFamily = {
  name: 'millrace_request_errors_total',
  type: 'counter',
  help: 'Responses with errors, by the first of them.',
  labels: ['api', 'error'],
}

/** Adds the durations and errors of requests. An API that no client has used has no series. */
export function addRequestMetrics(into: Exposition, { apis, phases, followers }: Traffic['latencies']): void {
  for (const [api, { durations, errors }] of apis) {
    into.addHistogram(DURATION, [api], durations)
    for (const [error, count] of errors) into.add(ERRORS, [api, errorName(error)], count)
  }
  for (const phase of PRODUCE_PHASES) into.addHistogram(PHASE, [phase], phases[phase])
  for (const [follower, waits] of followers) into.addHistogram(FOLLOWER, [follower], waits)
}
