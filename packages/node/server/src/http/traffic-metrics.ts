import type { Exposition, MetricFamily } from '@millrace/base'
import { type ClientTraffic, REQUEST_KINDS, type Traffic, type TrafficCounts } from '@millrace/kafka-api'
import { timeSlices } from './time-slices.ts'

type Amount = keyof typeof AMOUNTS

/** The equivalents of Kafka's BytesInPerSec, BytesOutPerSec and MessagesInPerSec. */
const AMOUNTS = {
  bytesIn: ['bytes_in', 'Bytes of records that producers wrote'],
  bytesOut: ['bytes_out', 'Bytes of records that consumers read'],
  recordsIn: ['records_in', 'Records that producers wrote'],
  recordsOut: ['records_out', 'Records that consumers read'],
} as const

const TOPIC = { labels: ['topic'], of: 'by topic' }
const CLIENT = {
  labels: ['user', 'client_id'],
  of: 'by user and client id. Low-traffic clients are aggregated under empty names',
}
type Subject = typeof TOPIC

function counter(name: string, help: string, { labels, of }: Subject): MetricFamily {
  return { name: `millrace_traffic_${name}_total`, type: 'counter', help: `${help}, ${of}.`, labels }
}

function amountFamilies(prefix: string, subject: Subject): Readonly<Record<Amount, MetricFamily>> {
  const family = (of: Amount): MetricFamily => counter(`${prefix}_${AMOUNTS[of][0]}`, AMOUNTS[of][1], subject)
  return {
    bytesIn: family('bytesIn'),
    bytesOut: family('bytesOut'),
    recordsIn: family('recordsIn'),
    recordsOut: family('recordsOut'),
  }
}

function latencyFamily(prefix: string, what: string, { labels, of }: Subject): MetricFamily {
  return {
    name: `millrace_traffic_${prefix}_request_seconds`,
    type: 'summary',
    help: `Time from the arrival of a request to its response, without the time in which a fetch waited for records. ${what}, ${of}.`,
    labels: [...labels, 'request'],
  }
}

const TOPIC_AMOUNTS = amountFamilies('topic', TOPIC)
const CLIENT_AMOUNTS = amountFamilies('client', CLIENT)
const CLIENT_TOPIC_AMOUNTS = amountFamilies('client_topic', {
  labels: [...CLIENT.labels, 'topic'],
  of: 'for the busiest pairs of a client and a topic',
})
const REJECTED = counter('rejected_batches', 'Batches that producers could not write', {
  labels: [...CLIENT.labels, 'topic', 'error'],
  of: 'for the most recent combinations of client, topic and error',
})
const TOPIC_SECONDS = latencyFamily('topic', 'Requests that wrote or returned records', TOPIC)
const CLIENT_SECONDS = latencyFamily('client', 'All requests', CLIENT)
const THROTTLED = counter('client_throttled_seconds', 'Time for which clients were throttled by quotas', CLIENT)
const MISSING: MetricFamily = {
  name: 'millrace_traffic_missing_topic_lookups',
  type: 'gauge',
  help: 'Repeated requests of a client for a topic that does not exist, of which at most one per second is counted.',
  labels: ['topic', ...CLIENT.labels],
}

/** Adds read and write metrics per topic and client. Zero counts are omitted, so idle topics have no series. */
export async function addTrafficMetrics(into: Exposition, traffic: Traffic): Promise<void> {
  const yieldIfDue = timeSlices()
  for (const [name, counts] of new Map(traffic.topics())) {
    addAmounts(into, TOPIC_AMOUNTS, { labels: [name], counts })
    for (const kind of ['produce', 'fetch'] as const) addTimes(into, TOPIC_SECONDS, [name, kind], counts[kind])
    await yieldIfDue()
  }
  for (const client of traffic.clients()) addClient(into, client)
  for (const [topic, pair] of traffic.clientTopics())
    for (const amount of ['bytesIn', 'bytesOut'] as const)
      into.add(CLIENT_TOPIC_AMOUNTS[amount], [pair.client.user, pair.client.clientId, topic], pair[amount] || null)
  for (const { user, clientId, topic, error, batches } of traffic.rejections.all())
    into.add(REJECTED, [user, clientId, topic, error], batches)
  for (const { topic, user, clientId, repeats } of traffic.missingTopics.repeated())
    into.add(MISSING, [topic, user, clientId], repeats)
}

function addClient(into: Exposition, client: ClientTraffic): void {
  const labels = [client.user, client.clientId]
  addAmounts(into, CLIENT_AMOUNTS, { labels, counts: client })
  for (const kind of REQUEST_KINDS) addTimes(into, CLIENT_SECONDS, [...labels, kind], client[kind])
  if (client.throttledMs > 0) into.add(THROTTLED, labels, client.throttledMs / 1000)
}

function addAmounts(
  into: Exposition,
  families: Readonly<Record<Amount, MetricFamily>>,
  { labels, counts }: { readonly labels: readonly string[]; readonly counts: TrafficCounts },
): void {
  for (const amount of Object.keys(families) as Amount[])
    if (counts[amount] > 0) into.add(families[amount], labels, counts[amount])
}

function addTimes(
  into: Exposition,
  family: MetricFamily,
  labels: readonly string[],
  { count, us }: TrafficCounts['fetch'],
): void {
  if (count === 0) return
  into.add(family, labels, us / 1e6, '_sum')
  into.add(family, labels, count, '_count')
}
