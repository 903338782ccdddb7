import { type Exposition, gauge, type MetricFamily } from '@millrace/base'
import type { BrokerContext, TieringStatus } from '@millrace/broker'

const PREFIX = 'millrace_tiered_'

function counter(name: string, help: string, labels: readonly string[] = []): MetricFamily {
  return { name: `${PREFIX}${name}_total`, type: 'counter', help: `${help}, since the broker started.`, labels }
}

function byTopic(name: string, help: string): MetricFamily {
  return gauge(PREFIX + name, ['topic'], `${help}, in the partitions that this broker leads.`)
}

const METRICS = {
  oldestPending: byTopic(
    'oldest_pending_seconds',
    'Time for which the oldest sealed segment has waited for its upload',
  ),
  pendingBytes: byTopic('pending_bytes', 'Size of the sealed segments that are not uploaded'),
  pendingSegments: byTopic('pending_segments', 'Number of sealed segments that are not uploaded'),
  remoteBytes: byTopic('remote_bytes', 'Size of the records in the bucket'),
  remoteSegments: byTopic('remote_segments', 'Number of segments in the bucket'),
  requests: counter('requests', 'Calls to the bucket, with one for a whole multipart upload', ['operation']),
  requestFailures: counter('request_failures', 'Calls to the bucket that failed or timed out', ['operation']),
  requestBytes: counter('request_bytes', 'Bytes sent to the bucket or received from it', ['operation']),
}

const COUNTERS = [
  ['uploadedBytes', counter('uploaded_bytes', 'Bytes of uploaded segments')],
  ['uploadedSegments', counter('uploaded_segments', 'Uploaded segments')],
  ['failures', counter('task_failures', 'Failed steps of uploads, retention and sweeps')],
  ['sweepRounds', counter('sweeps', 'Completed sweeps of all partitions that this broker leads')],
  ['sweptObjects', counter('swept_objects', 'Objects that sweeps have removed')],
] as const

const READS = [
  ['servedBytes', counter('fetched_bytes', 'Bytes of remote records that clients have read')],
  ['failures', counter('read_failures', 'Failed downloads and searches')],
  ['cacheHits', counter('cache_hits', 'Reads of a chunk that was cached or read ahead')],
  ['cacheMisses', counter('cache_misses', 'Reads that waited for a download')],
  ['cacheFailures', counter('cache_failures', 'Failed calls to the disk of the cache')],
  ['cacheBytes', gauge(`${PREFIX}cache_bytes`, [], 'Size of the read cache on disk.')],
  ['cacheCapacityBytes', gauge(`${PREFIX}cache_capacity_bytes`, [], 'The current size limit of the read cache.')],
  ['queuedDownloads', gauge(`${PREFIX}queued_downloads`, [], 'Number of downloads that wait for their turn.')],
] as const

/** Adds the metrics of a broker that has tiered storage. */
export function addTieringMetrics(into: Exposition, status: TieringStatus, { image, config }: BrokerContext): void {
  for (const { topic, oldestPendingMs, pendingBytes, pendingSegments } of status.topics) {
    const { id = '', partitions = [] } = image.topicByName(topic) ?? {}
    const heads = partitions.flatMap(({ leader }, at) =>
      leader === config.nodeId ? (image.tierHead(id, at) ?? []) : [],
    )
    const total = (of: 'bytes' | 'segments'): number => heads.reduce((sum, head) => sum + head[of], 0)
    into.add(METRICS.oldestPending, [topic], oldestPendingMs / 1000)
    into.add(METRICS.pendingBytes, [topic], pendingBytes)
    into.add(METRICS.pendingSegments, [topic], pendingSegments)
    into.add(METRICS.remoteBytes, [topic], total('bytes'))
    into.add(METRICS.remoteSegments, [topic], total('segments'))
  }
  for (const [of, family] of COUNTERS) into.add(family, [], status[of])
  for (const [of, family] of READS) into.add(family, [], status.reads[of])
  for (const [operation, { requests, failures, bytes }] of Object.entries(status.requests)) {
    into.add(METRICS.requests, [operation], requests)
    into.add(METRICS.requestFailures, [operation], failures)
    into.add(METRICS.requestBytes, [operation], bytes)
  }
}
