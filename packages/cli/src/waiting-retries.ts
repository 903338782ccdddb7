// Finds pending delayed retries, for `doctor` and `group lag`.
import { namedCommand, pluralize, sum } from '@millrace/base'
import type { Client } from '@millrace/client'
import { type WaitingRetries, withoutErrorMessage } from '@millrace/client/internal'
import {
  type CheckResult,
  diagnoseRetries,
  type NodeRetries,
  retrySchedules,
  withErrorMessages,
} from '@millrace/diagnostics'
import { ScheduleReader } from '@millrace/scheduler'
import { getJson, type HttpEndpoint } from './http-endpoints.ts'

/**
 * The total time limit for reading pending retries directly from schedule topics. This is the fallback when no node
 * reports the retries over HTTP.
 */
const READ_MS = 10_000

export interface RetryCheckOptions {
  /** Whether to include error messages and hot keys, which reveal record contents. */
  readonly errorMessages?: boolean
}

/**
 * Fetches the pending retries from all nodes, keyed by retry topic. Also returns the errors of nodes that did not
 * respond.
 */
export async function reportedRetries(
  endpoints: readonly HttpEndpoint[],
): Promise<{ readonly byTopic: Map<string, WaitingRetries>; readonly failures: readonly Error[] }> {
  const responses = await Promise.allSettled(endpoints.map((endpoint) => getJson<NodeRetries>(endpoint, '/retries')))
  const all = responses.flatMap((response) => (response.status === 'fulfilled' ? response.value.retries : []))
  return {
    byTopic: new Map(all.map((retries) => [retries.topic, retries])),
    failures: responses.flatMap((response) => (response.status === 'rejected' ? (response.reason as Error) : [])),
  }
}

/**
 * Reports groups in which several records in a row have failed, which suggests an outage. Returns no result if no group
 * uses delayed retries.
 */
export async function checkRetries(
  client: Client,
  endpoints: readonly HttpEndpoint[],
  { errorMessages = false }: RetryCheckOptions,
): Promise<readonly CheckResult[]> {
  const topics = [...retrySchedules(await client.admin.listTopics()).keys()]
  if (topics.length === 0) return []
  const { byTopic } = await reportedRetries(endpoints)
  const deadline = performance.now() + READ_MS
  const known: WaitingRetries[] = []
  const unknown: string[] = []
  for (const topic of topics) {
    const retries = byTopic.get(topic) ?? (await readSchedule(client, topic, deadline))
    if (retries === null) unknown.push(topic)
    else known.push(withoutErrorMessage(retries))
  }
  const outages = known.filter(({ isOutage }) => isOutage)
  const findings = (errorMessages ? await withErrorMessages(client, outages) : outages)
    .flatMap((retries) => diagnoseRetries(retries, Date.now()) ?? [])
    .map(({ severity, message, fix }): CheckResult => ({ check: 'retries', severity, message, fix }))
  if (unknown.length > 0) return [...findings, notChecked(unknown)]
  if (findings.length > 0) return findings
  const count = pluralize(sum(known.map(({ waiting }) => waiting)), 'record is', 'records are')
  return [
    {
      check: 'retries',
      severity: 'ok',
      message: `${count} waiting for a retry, with no sign of an outage.`,
      fix: null,
    },
  ]
}

/**
 * Reads pending retries directly from the schedule topic, for brokers without an HTTP endpoint (such as Apache Kafka).
 * Returns null if it cannot be read in time.
 */
async function readSchedule(client: Client, topic: string, deadline: number): Promise<WaitingRetries | null> {
  const timeoutMs = deadline - performance.now()
  if (timeoutMs <= 0) return null
  using reader = await ScheduleReader.open(client, topic, { timeoutMs }).catch(() => null)
  return reader?.log.retries() ?? null
}

function notChecked(topics: readonly string[]): CheckResult {
  return {
    check: 'retries',
    severity: 'warning',
    message: `Not checked: ${pluralize(topics.length, 'retry topic')} that no node reports at its http.listener, and that this user could not read.`,
    fix: `See why: ${namedCommand('scheduled list', topics[0] ?? '')}`,
  }
}
