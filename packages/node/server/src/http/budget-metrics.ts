import { type Exposition, gauge, heavyCreators, type MetricFamily, type StateReport, sum } from '@millrace/base'
import type { Broker } from '@millrace/broker'

const ofKind = (name: string, help: string): MetricFamily => gauge(`millrace_broker_state_${name}`, ['kind'], help)

const USED = ofKind('bytes', 'Estimated memory of the state that clients have created.')
const ENTRIES = ofKind('entries', 'Number of entries in that state.')
const SOFT_LIMIT = ofKind('soft_limit_bytes', 'Memory above which the clients that create the most are refused.')
const BUDGET = ofKind('budget_bytes', 'Memory above which all new state is refused.')
const FULL_IN = ofKind('full_in_seconds', 'Time until the budget is full at the recent rate of growth.')
const UNLOADED = ofKind('unloaded_partitions', 'Coordinator partitions that are unavailable for lack of memory.')
const REFUSALS: MetricFamily = {
  ...ofKind('refusals_total', 'Requests for new state that were refused or delayed, since the broker started.'),
  type: 'counter',
}
const CLAIMS = gauge(
  'millrace_broker_state_claims_per_second',
  ['kind', 'user', 'client_id'],
  'Recent requests for new state, including refused ones, of the few clients that create the most.',
)
const UNMONITORED = gauge('millrace_broker_unmonitored_groups', [], 'Groups that lag monitoring has no memory for.')

/** Adds the metrics of the budgets for state that clients create. */
export function addBudgetMetrics(into: Exposition, broker: Broker): void {
  for (const report of broker.stateReports()) addBudget(into, report)
  into.add(UNMONITORED, [], broker.lags.unmonitored)
}

function addBudget(into: Exposition, report: StateReport): void {
  const kind = report.kind.replaceAll(/[A-Z]/g, '_$&').toLowerCase()
  into.add(USED, [kind], report.usedBytes)
  into.add(ENTRIES, [kind], report.count)
  into.add(SOFT_LIMIT, [kind], report.softLimitBytes)
  into.add(BUDGET, [kind], report.budgetBytes)
  into.add(FULL_IN, [kind], report.fullInMs === null ? null : report.fullInMs / 1000)
  into.add(UNLOADED, [kind], report.unloadedPartitions.length)
  into.add(REFUSALS, [kind], report.rejected)
  // The addresses of a client are added up, because they change with every deployment.
  for (const [user, ofUser] of Map.groupBy(heavyCreators(report), ({ principal }) => principal))
    for (const [id, same] of Map.groupBy(ofUser, ({ clientId }) => clientId))
      into.add(CLAIMS, [kind, user, id], sum(same.map(({ perSecond }) => perSecond)))
}
