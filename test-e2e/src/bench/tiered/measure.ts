import { once } from 'node:events'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { sizeText } from '@millrace/base'
import { percentile } from '../../harness/report/statistics.ts'
import type { TieredCluster } from '../../harness/cluster/tiered-cluster.ts'
import { fill, type Filled, PARTITIONS } from './fill.ts'
import { READERS } from './replays.ts'
import type { Latency, ReplayResult, Results, Traffic } from './report.ts'

const TOPIC = 'tiered'
const MAX_DISK_TOPIC_BYTES = 1e9
const SEGMENTS_KEPT = 4
const WARM_UP_MS = 3_000
const IDLE_MS = 10_000

export interface Plan {
  readonly bytes: number
  /** The local retention of all partitions together. */
  readonly localBytes: number
  readonly bytesPerSecond: number
  say(text: string): void
}

export async function measure(site: TieredCluster, plan: Plan): Promise<Results> {
  const { filled, written } = await writeTiered(site, plan)
  const bytes = Math.min(plan.bytes, MAX_DISK_TOPIC_BYTES)
  plan.say(`writing ${sizeText(bytes)} to a topic without tiered storage`)
  await site.client.admin.createTopic({ name: 'local', partitions: PARTITIONS.length })
  const topics = { disk: await fill(site.client, 'local', { bytes, bytesPerSecond: Infinity }), bucket: filled }
  const { bootstrap } = site.cluster
  const tail = new Worker(join(import.meta.dirname, 'tail-program.ts'), { workerData: { ...filled, bootstrap } })
  const reset = (): void => tail.postMessage('reset', [])
  try {
    plan.say('measuring the latency without a replay')
    await sleep(WARM_UP_MS).then(() => latencyOf(tail))
    const idle = await sleep(IDLE_MS).then(() => latencyOf(tail))
    const replays: ReplayResult[] = []
    for (const [client, read] of Object.entries(READERS))
      for (const source of ['disk', 'bucket'] as const) {
        const topic = topics[source]
        plan.say(`${client} reads ${sizeText(topic.bytes)} from the ${source}`)
        const before = await trafficOf(site, 'get')
        reset()
        const { seconds, digests } = await read(bootstrap, topic, reset)
        const [latency, after] = [await latencyOf(tail), await trafficOf(site, 'get')]
        const traffic = { requests: after.requests - before.requests, bytes: after.bytes - before.bytes }
        const isEqual = digests.join() === topic.digests.join()
        replays.push({ client, source, bytes: topic.bytes, seconds, isEqual, latency, traffic })
      }
    return { written, idle, replays }
  } finally {
    await tail.terminate()
  }
}

async function writeTiered(site: TieredCluster, plan: Plan): Promise<{ filled: Filled; written: Results['written'] }> {
  const retained = Math.floor(plan.localBytes / PARTITIONS.length)
  const segmentBytes = Math.max(2 ** 20, Math.floor(retained / SEGMENTS_KEPT))
  const configs = {
    'remote.storage.enable': 'true',
    'local.retention.bytes': String(retained),
    'segment.bytes': String(segmentBytes),
  }
  await site.client.admin.createTopic({ name: TOPIC, partitions: PARTITIONS.length, configs })
  let peakLocalBytes = 0
  const sampler = setInterval(() => (peakLocalBytes = Math.max(peakLocalBytes, localBytesOf(site))), 100)
  const progress = setInterval(() => void showProgress(site, plan), 10_000)
  try {
    plan.say(`writing ${sizeText(plan.bytes)} to a topic that keeps ${sizeText(plan.localBytes)} on each broker`)
    const filled = await fill(site.client, TOPIC, plan)
    await site.offloaded(TOPIC, retained + segmentBytes)
    const { bytes, seconds } = filled
    const sizes = { segmentBytes, peakLocalBytes, finalLocalBytes: localBytesOf(site) }
    return { filled, written: { bytes, seconds, ...sizes, ...(await uploadsOf(site)) } }
  } finally {
    clearInterval(sampler)
    clearInterval(progress)
  }
}

async function showProgress(site: TieredCluster, plan: Plan): Promise<void> {
  const uploaded = await site.metric('uploaded_bytes_total').then(sizeText, String)
  plan.say(`  uploaded: ${uploaded}, local: ${sizeText(localBytesOf(site))}`)
}

/** Returns the topic's largest disk usage on any broker. */
function localBytesOf({ cluster }: TieredCluster): number {
  const sizes = cluster.nodes.map(({ data }) =>
    readdirSync(data)
      .filter((name) => name.startsWith(`${TOPIC}-`))
      .flatMap((name) => readdirSync(join(data, name)).map((file) => join(data, name, file)))
      .reduce((sum, path) => sum + 512 * (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0), 0),
  )
  return Math.max(...sizes)
}

/**
 * Returns the upload traffic to the bucket. The brokers' metrics count a multipart upload as one request, so this
 * function adds one request per part and one for completing the upload. The part count comes from the object's ETag.
 */
async function uploadsOf(site: TieredCluster): Promise<{ traffic: Traffic; deletes: number }> {
  const parts = (await site.bucket.list()).flatMap(({ etag }) => /-(\d+)/.exec(etag)?.[1] ?? [])
  const { requests, bytes } = await trafficOf(site, null)
  const traffic = { bytes, requests: parts.reduce((sum, count) => sum + Number(count) + 1, requests) }
  return { traffic, deletes: await site.metric('requests_total', 'remove') }
}

async function trafficOf(site: TieredCluster, operation: string | null): Promise<Traffic> {
  return {
    requests: await site.metric('requests_total', operation),
    bytes: await site.metric('request_bytes_total', operation),
  }
}

async function latencyOf(tail: Worker): Promise<Latency> {
  tail.postMessage('report', [])
  const [times] = (await once(tail, 'message', { signal: AbortSignal.timeout(120_000) })) as [number[]]
  return { records: times.length, medianMs: percentile(times, 50), p99Ms: percentile(times, 99) }
}
