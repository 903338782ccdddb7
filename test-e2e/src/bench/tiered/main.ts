// Writes far more data than the brokers keep locally, then has three different clients replay it from tiered storage.
// Verifies the records, and measures throughput, latency and S3 requests. Takes about six minutes, and needs kcat,
// Apache Kafka's jars and the S3 server.
import { sizeIn, sizeText } from '@millrace/base'
import { hasKafka } from '../../harness/cluster/clients/kafka-tools.ts'
import { hasKcat } from '../../harness/cluster/clients/writers.ts'
import { TieredCluster } from '../../harness/cluster/tiered-cluster.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import { Stage } from '../../harness/trial/stage.ts'
import { measure } from './measure.ts'
import { recordResults } from './report.ts'

const USAGE = `npm run bench -- tiered [--bytes 5GB] [--local SIZE] [--cache 128MiB] [--rate 50MB]

--local    what each broker retains of the topic; default: 200MB, or a tenth of --bytes if that is less
--cache    each broker's cache on disk; a replay comes from the bucket only if this and the 64 MiB in memory are well below a third of --bytes
--rate     the bytes that are written per second`
/** Effectively disables restore points, which the `backup-cost` benchmark measures separately. */
const NO_POINTS = 'backup.interval.ms=86400000'
const options = benchmark(USAGE, {
  bytes: '5GB',
  local: null,
  cache: '128MiB',
  rate: '50MB',
})
const { values, say } = options

function size(name: 'bytes' | 'local' | 'cache' | 'rate'): number {
  const bytes = sizeIn(values[name] ?? '')
  if (bytes >= 1e6) return bytes
  throw new Error(`--${name} ${values[name]}: use a size of at least 1MB`)
}

async function main(): Promise<boolean> {
  if (!hasKafka || !hasKcat()) throw new Error("kcat or Apache Kafka's jars are missing: run `npm run setup`")
  const bytes = size('bytes')
  const localBytes = values.local === undefined ? Math.min(200e6, bytes / 10) : size('local')
  const plan = { bytes, localBytes, bytesPerSecond: size('rate'), say }
  await using stage = new Stage({ keepsFiles: true })
  const site = await TieredCluster.start(stage, [`remote.log.cache.bytes=${size('cache')}`, NO_POINTS])
  const results = await measure(site, plan)
  recordResults(results, options.record('tiered', 'Replay'), options.record('tiered-requests', 'Per GB'))
  say(`The topic took at most ${sizeText(results.written.peakLocalBytes)} of a broker's disk.`)
  for (const { client, source, traffic } of results.replays)
    if (source === 'bucket' && traffic.bytes < bytes / 2)
      say(`Only ${sizeText(traffic.bytes)} were downloaded for ${client}. To measure the bucket, raise --bytes.`)
  const good = results.replays.every(({ isEqual }) => isEqual)
  for (const { client, source, isEqual } of results.replays)
    if (!isEqual) say(`${client} read wrong records from the ${source}.`)
  stage.keepsFiles = !good
  return good
}

await options.finish(await main())
