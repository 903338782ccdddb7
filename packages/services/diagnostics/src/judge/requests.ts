import {
  type BrokerActivity,
  type ClientActivity,
  durationText,
  type ExceededQuota,
  listText,
  namedCommand,
  NODE_USER,
  optionText,
  pluralize,
  type RejectedWrites,
  speedText,
} from '@millrace/base'
import type { ClusterHealth } from '@millrace/client'
import { brokerWarning, type Finding } from '../finding.ts'
import { clientText, percentText, quotaCommand } from '../text.ts'
import { diagnoseSlowWrites } from './slow-writes.ts'

/** Less throttling than this is not reported, since the quota has only smoothed a short burst. */
const MIN_THROTTLED_MS = 3_000
/**
 * A retriable error is reported only after this many rejected batches, and only if none of the client's writes
 * succeeded.
 */
const MIN_RETRIED_BATCHES = 10
/** The maximum number of clients reported for each kind of finding, worst first. */
const MAX_CLIENTS = 3
const SEE_LOG = 'The line "rejected a write" in the log of the broker has the details.'

/** The suggested fix for each non-retriable error. */
const FIXES: Readonly<Record<string, (rejected: RejectedWrites) => string>> = {
  MESSAGE_TOO_LARGE: ({ topic }) =>
    `Send smaller records and batches, or raise the limit: ${namedCommand('topic alter', topic, '--config max.message.bytes=SIZE')}`,
  RECORD_LIST_TOO_LARGE: () => 'Send smaller batches, or raise segment.bytes of the topic.',
  TOPIC_AUTHORIZATION_FAILED: ({ user, topic }) =>
    `If the client should write there: millrace acl add --for producer ${optionText('user', user)} ${optionText('topic', topic)}`,
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: () => 'Allow its user to write with its transactional id.',
  INVALID_RECORD: () =>
    `Correct the producer: a topic with schema validation needs a registered schema, and a compacted topic needs keys. ${SEE_LOG}`,
  INVALID_TIMESTAMP: () => `Check the producer's clock, and the topic's message.timestamp settings. ${SEE_LOG}`,
  CORRUPT_MESSAGE: () => SEE_LOG,
  INVALID_REQUIRED_ACKS: () => 'Set acks to 0, 1 or all.',
  INVALID_TOPIC_EXCEPTION: () => SEE_LOG,
  UNSUPPORTED_COMPRESSION_TYPE: () => 'Upgrade the client, or use another codec.',
  POLICY_VIOLATION: () => SEE_LOG,
}

/** The suggested fix for retriable errors that have more causes than their names suggest. */
const RETRIED_FIXES: Readonly<Record<string, string>> = {
  NOT_ENOUGH_REPLICAS: `Check that enough replicas are in sync. If the topic has schema validation, the broker must also be able to read the topic _schemas. ${SEE_LOG}`,
}

/** Reads a response of `/activity`. Returns null for anything else, such as an error. */
export function parseActivity(text: string): BrokerActivity | null {
  try {
    const activity = JSON.parse(text) as BrokerActivity
    return activity.spanMs > 0 ? activity : null
  } catch {
    return null
  }
}

/** Explains why requests were recently slow, throttled or rejected. */
export function diagnoseRequests(
  activities: readonly BrokerActivity[],
  health: ClusterHealth | null = null,
): readonly Finding[] {
  return [
    ...diagnoseRejections(activities),
    ...diagnoseSlowWrites(activities, health),
    ...diagnoseThrottling(activities),
  ]
}

function diagnoseThrottling(activities: readonly BrokerActivity[]): readonly Finding[] {
  const throttled = activities
    .flatMap((activity) => activity.clients.map((client) => ({ activity, client })))
    .filter(({ client }) => client.throttledMs >= MIN_THROTTLED_MS)
    .toSorted((a, b) => b.client.throttledMs - a.client.throttledMs)
  const worst = firstOfEach(throttled, ({ client }) => clientText(client))
  return abridge(worst.map(({ activity, client }) => throttling(activity, client)))
}

function throttling({ broker, quotas, spanMs }: BrokerActivity, client: ClientActivity): Finding {
  const own = quotas.filter(
    ({ user, clientId }) => (user ?? client.user) === client.user && (clientId ?? client.clientId) === client.clientId,
  )
  const [first] = own
  const quota = first === undefined ? 'a quota' : listText(own.map(quotaText))
  return brokerWarning('client-throttled', broker, {
    message: `Broker ${broker} has throttled ${clientText(client)} for ${percentText(client.throttledMs / spanMs)} of the last ${durationText(spanMs)}, because of ${quota}.`,
    brief: 'throttles a client',
    fix:
      first === undefined
        ? 'See the quotas: millrace quota list'
        : `If that is not intended, raise the quota: ${quotaCommand(first, `${first.quota}=${2 * first.limit}`)}`,
  })
}

function quotaText({ quota, limit }: ExceededQuota): string {
  return `its ${quota} of ${quota === 'request_percentage' ? limit : speedText(limit)}`
}

function diagnoseRejections(activities: readonly BrokerActivity[]): readonly Finding[] {
  const pairKey = ({ user, clientId, topic }: Omit<RejectedWrites, 'error' | 'batches'>): string =>
    JSON.stringify([user, clientId, topic])
  const writing = new Set(
    activities.flatMap(({ traffic }) => traffic.filter(({ bytesIn }) => bytesIn > 0).map(pairKey)),
  )
  const lasting = activities
    .flatMap((activity) => activity.rejected.map((rejected) => ({ activity, ...rejected })))
    // Skip the nodes' internal services, which report their own failures.
    .filter(({ user }) => user !== NODE_USER)
    .filter((row) => row.error in FIXES || (row.batches >= MIN_RETRIED_BATCHES && !writing.has(pairKey(row))))
    .toSorted((a, b) => b.batches - a.batches)
  const worst = firstOfEach(lasting, (row) => `${pairKey(row)} ${row.error}`)
  return abridge(worst.map((row) => rejection(row.activity, row)))
}

function rejection({ broker, spanMs }: BrokerActivity, rejected: RejectedWrites): Finding {
  const { topic, error, batches } = rejected
  const finding = brokerWarning('writes-rejected', broker, {
    message: `Broker ${broker} has rejected ${pluralize(batches, 'batch', 'batches')} of ${clientText(rejected)} for ${topic || 'an unknown topic'} with ${error} in the last ${durationText(spanMs)}.`,
    brief: 'rejects writes of a client',
    fix: FIXES[error]?.(rejected) ?? RETRIED_FIXES[error] ?? SEE_LOG,
  })
  return { ...finding, subject: { type: 'broker', name: String(broker), topic } }
}

function firstOfEach<T>(items: readonly T[], keyOf: (item: T) => string): readonly T[] {
  return [...Map.groupBy(items, keyOf).values()].flatMap((same) => same.slice(0, 1))
}

function abridge(findings: readonly Finding[]): readonly Finding[] {
  const last = findings[MAX_CLIENTS - 1]
  if (last === undefined || findings.length === MAX_CLIENTS) return findings
  const message = `${last.message} The metrics have ${pluralize(findings.length - MAX_CLIENTS, 'more case')} like it.`
  return [...findings.slice(0, MAX_CLIENTS - 1), { ...last, message }]
}
