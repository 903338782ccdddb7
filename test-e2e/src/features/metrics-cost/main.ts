// Profiles a leader under small requests, and prints the share of its time that goes into measuring them.
// Takes a minute.
import { readFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '@millrace/client'
import { CLI, MILLRACE } from '../../harness/cluster/node-program.ts'
import { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- metrics-cost [--seconds 20] [--producers 16] [--json]

Each producer sends one record of 100 bytes at a time with acks=all, to a partition with three replicas. The leader is
scraped every 10 s. The result is the share of its main thread's samples, without idle ones, after a warm-up of the same length.`

/** A sample belongs to the first part that matches the file and function of any of its frames. */
const PARTS = {
  scrapes: /server\/src\/http\//,
  latencies:
    /latencies|write-times|client-topics|recent-activity|histogram|event-loop-lag|error-response|perf\/observe| (observe|markStored)$/,
  'traffic counters': /\/traffic\//,
  rest: /^/,
}
const PROFILE = 'leader.cpuprofile'
const options = program(USAGE, { seconds: '20', producers: '16', json: false })
const ms = 1000 * options.whole('seconds', 1)
const producers = options.whole('producers', 1)
const nowUs = (): number => Number(process.hrtime.bigint() / 1000n)

async function produce({ bootstrap }: ProcessCluster, clientId: string, untilUs: number): Promise<number> {
  await using client = createClient({ bootstrap, clientId })
  const producer = client.producer({ lingerMs: 0 })
  let sent = 0
  for (; nowUs() < untilUs; sent++) await producer.send({ topic: 't', value: 'x'.repeat(100) })
  return sent
}

async function scrape(port: number, untilUs: number): Promise<void> {
  for (; nowUs() < untilUs; await sleep(10_000))
    for (const path of ['metrics', 'activity']) await (await fetch(`http://127.0.0.1:${port}/${path}`)).text()
}

/** Counts the samples of a period in which the thread worked, by part. */
function countSamples(profile: Profiler.Profile, fromUs: number, untilUs: number): Record<string, number> {
  const parts = new Map<number, number>()
  // A node of the profile comes before its children.
  for (const { id, callFrame, children = [] } of profile.nodes) {
    const own = Object.values(PARTS).findIndex((pattern) => pattern.test(`${callFrame.url} ${callFrame.functionName}`))
    const part = Math.min(own, parts.get(id) ?? own)
    for (const node of [id, ...children]) parts.set(node, part)
  }
  const idle = profile.nodes.find(({ callFrame }) => callFrame.functionName === '(idle)')?.id
  let atUs = profile.startTime
  const busy = (profile.samples ?? []).filter((id, at) => {
    atUs += profile.timeDeltas?.[at] ?? 0
    return id !== idle && atUs >= fromUs && atUs < untilUs
  })
  return Object.fromEntries(
    Object.keys(PARTS).map((name, at) => [name, busy.filter((id) => parts.get(id) === at).length]),
  )
}

async function measure(cluster: ProcessCluster): Promise<boolean> {
  const leader = cluster.node(1)
  const flags = (file: string): string[] => [
    '--cpu-prof',
    `--cpu-prof-dir=${dirname(file)}`,
    `--cpu-prof-name=${PROFILE}`,
  ]
  leader.start({ ...MILLRACE, command: (file) => [process.execPath, ...flags(file), CLI, 'server', '--config', file] })
  await cluster.startAll()
  await using client = createClient({ bootstrap: cluster.bootstrap })
  await client.admin.createTopic({ name: 't', assignments: [[1, 2, 3]] })
  options.say(`producing for ${(2 * ms) / 1000} s`)
  const untilUs = nowUs() + 2000 * ms
  const sending = Array.from({ length: producers }, (_, at) => produce(cluster, `producer-${at}`, untilUs))
  const [sent] = await Promise.all([Promise.all(sending), scrape(leader.httpPort, untilUs)])
  await leader.kill('SIGTERM')
  const profile = JSON.parse(readFileSync(join(cluster.directory, PROFILE), 'utf8')) as Profiler.Profile
  const samples = countSamples(profile, untilUs - 1000 * ms, untilUs)
  const requests = sent.reduce((sum, count) => sum + count, 0)
  const busy = Object.values(samples).reduce((sum, count) => sum + count, 0)
  options.say(`${requests} requests, ${busy} samples`)
  for (const [name, count] of Object.entries(samples)) options.say(`  ${name}: ${((100 * count) / busy).toFixed(2)} %`)
  if (options.values.json) process.stdout.write(`${JSON.stringify({ requests, samples })}\n`)
  return busy > 0
}

async function main(): Promise<boolean> {
  const cluster = await ProcessCluster.prepare()
  cleanAtSignal(() => cluster.stop())
  try {
    return await measure(cluster)
  } finally {
    await cluster.stop()
  }
}

await exitWith(main())
