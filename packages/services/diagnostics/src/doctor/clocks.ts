import { findAuthorizationError } from '@millrace/client'
import { type CheckResult, orOk } from './check-result.ts'
import { messageAndCommand } from './permissions.ts'

/** What the HTTP endpoint of a node reported. */
export interface NodeReport {
  readonly node: number
  /** The URL of the node's HTTP endpoint, or null if it has none. */
  readonly url: string | null
  /** The error that occurred while looking up the node's endpoint. */
  readonly failure?: Error
  /** How far the node's clock is ahead of this machine's; null if it did not respond. */
  readonly aheadMs: number | null
}

/** The tolerated clock skew. It cannot be much lower, because the `Date` header has a resolution of one second. */
const TOLERATED_MS = 2_000

/**
 * Compares the clocks of the nodes. A cluster without HTTP endpoints, such as Apache Kafka, reports no times, which is
 * not a problem.
 */
export function checkClocks(asked: readonly NodeReport[]): readonly CheckResult[] {
  if (asked.length === 1) return orOk('clocks', [], 'There is only one broker, and so only one clock.')
  if (asked.every(({ url, failure }) => url === null && failure === undefined))
    return orOk(
      'clocks',
      [],
      'There are no clocks to compare: only Millrace brokers with http.listener report their time.',
    )
  const known = asked.flatMap(({ node, aheadMs: ahead }) => (ahead === null ? [] : [{ node, ahead }]))
  const silent = asked.filter(({ aheadMs: ahead }) => ahead === null).map(notChecked)
  return silent.length === 0
    ? orOk('clocks', clockDifferences(known), 'The clocks of the brokers agree.')
    : [...clockDifferences(known), ...silent]
}

function notChecked({ node, url, failure }: NodeReport): CheckResult {
  const denial = findAuthorizationError(failure)
  if (denial !== null) {
    const { message, fix } = messageAndCommand(denial)
    return {
      check: 'clocks',
      severity: 'warning',
      message: `The clock of broker ${node} was not checked: ${message}`,
      fix,
    }
  }
  const [why, fix] =
    failure !== undefined
      ? [
          `it did not report its settings: ${failure.message.replace(/\.$/, '')}`,
          'Check that it is running, and check its log.',
        ]
      : url === null
        ? ['it has no HTTP endpoint', `Set http.listener on broker ${node}.`]
        : [
            `this machine cannot reach ${url}`,
            `Check the address in http.listener of broker ${node}, and the firewall.`,
          ]
  return { check: 'clocks', severity: 'warning', message: `The clock of broker ${node} was not checked: ${why}.`, fix }
}

/** Reports the two clocks that are furthest apart, if their difference exceeds the tolerance. */
export function clockDifferences(
  clocks: readonly { readonly node: number; readonly ahead: number }[],
): readonly CheckResult[] {
  const sorted = clocks.toSorted((a, b) => a.ahead - b.ahead)
  const [first, last] = [sorted[0], sorted.at(-1)]
  if (first === undefined || last === undefined || last.ahead - first.ahead <= TOLERATED_MS) return []
  const seconds = Math.round((last.ahead - first.ahead) / 1000)
  return [
    {
      check: 'clocks',
      severity: 'warning',
      message: `The clock of broker ${last.node} is ${seconds} s ahead of that of broker ${first.node}. Retention and timestamps depend on it.`,
      fix: 'Synchronize the clocks of all machines with NTP.',
    },
  ]
}
