import { type Exposition, gauge, type MetricFamily } from '@millrace/base'
import type { Broker } from '@millrace/broker'

const USED = gauge('millrace_broker_state_bytes', ['kind'], 'Estimated memory of the state that clients have created.')
const BUDGET = gauge('millrace_broker_state_budget_bytes', ['kind'], 'Memory above which new state is refused.')
const REFUSALS: MetricFamily = {
  name: 'millrace_broker_state_refusals_total',
  type: 'counter',
  help: 'Requests refused because the budget was full, since the broker started.',
  labels: ['kind'],
}
const UNMONITORED = gauge('millrace_broker_unmonitored_groups', [], 'Groups that lag monitoring has no memory for.')

/** Adds the metrics of the budgets for state that clients create. */
export function addBudgetMetrics(into: Exposition, broker: Broker): void {
  for (const { kind: name, usedBytes, budgetBytes, rejected } of broker.stateReports()) {
    const kind = name === 'transactionalIds' ? 'transactional_ids' : name
    into.add(USED, [kind], usedBytes)
    into.add(BUDGET, [kind], budgetBytes)
    into.add(REFUSALS, [kind], rejected)
  }
  into.add(UNMONITORED, [], broker.lags.unmonitored)
}
