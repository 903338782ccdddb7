import { type BrokerActivity, listText } from '@millrace/base'
import type { ClusterHealth } from '@millrace/client'
import { diagnoseBudgets } from '../judge/budgets.ts'
import { diagnoseRequests, parseActivity } from '../judge/requests.ts'
import { type CheckResult, orOk } from './check-result.ts'
import type { NodeReport } from './clocks.ts'

export interface ActivityReport extends Omit<NodeReport, 'aheadMs'> {
  /** The response of `/activity`; null if there was none. */
  readonly activity: { readonly status: number; readonly body: string } | null
}

/** Reports the causes of slow, throttled and rejected requests. Apache Kafka has no such figures. */
export function checkRequests(
  reports: readonly ActivityReport[],
  health: ClusterHealth | null = null,
): readonly CheckResult[] {
  const check = 'requests'
  const activities = parseActivities(reports)
  const missing = reports.filter(({ node }) => !activities.some(({ broker }) => broker === node))
  const found = diagnoseRequests(activities, health).map(({ severity, message, fix }): CheckResult => ({
    check,
    severity,
    message,
    fix,
  }))
  const healthy =
    activities.length === 0 ? '' : 'No requests were persistently slow, throttled or rejected in the last 30 s.'
  const unknown =
    missing.length === 0
      ? ''
      : `There are no figures of broker ${listText(missing.map(({ node }) => node))}: they need a current version of Millrace with http.listener.`
  return orOk(check, [...found, ...missing.flatMap(notChecked)], `${healthy} ${unknown}`.trim())
}

function notChecked({ node, url, failure, activity }: ActivityReport): readonly CheckResult[] {
  if (activity?.status === 404 || (url === null && failure === undefined)) return []
  const [why, fix] =
    activity === null
      ? [
          url === null ? 'it did not report its HTTP endpoint' : `${url} did not respond`,
          'Fix the other problems first.',
        ]
      : [`${url}/activity returned ${activity.status}`, 'Use credentials that may describe the cluster.']
  const message = `The requests of broker ${node} were not checked: ${why}.`
  return [{ check: 'requests', severity: 'warning', message, fix }]
}

/** Reports the budgets for client state that are filling up. `checkRequests` reports the nodes that did not respond. */
export function checkBudgets(reports: readonly ActivityReport[]): readonly CheckResult[] {
  const check = 'budgets'
  const activities = parseActivities(reports).filter(({ budgets }) => budgets !== undefined)
  if (activities.length === 0) return []
  const found = diagnoseBudgets(activities).map(({ severity, message, fix }): CheckResult => ({
    check,
    severity,
    message,
    fix,
  }))
  const brokers = listText(activities.map(({ broker }) => broker))
  return orOk(check, found, `There is room for new producers, groups and other client state on broker ${brokers}.`)
}

function parseActivities(reports: readonly ActivityReport[]): readonly BrokerActivity[] {
  return reports.flatMap(({ activity }) => parseActivity(activity?.body ?? '') ?? [])
}
