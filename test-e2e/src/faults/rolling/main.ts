// Restarts three brokers one after another while a group of ten consumers reads 900 partitions, then
// adds ten more consumers. Reports pauses and lost or duplicate records. With --from, it is a rolling upgrade.
// Takes some minutes.
import { setTimeout as sleep } from 'node:timers/promises'
import { LIMITS } from '@millrace/base'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import type { MemberClient } from '../../harness/cluster/members/member.ts'
import { longestWithin, median, type Span } from '../../harness/cluster/members/pauses.ts'
import { GroupScenario, type Outcome, outcomeLines } from '../../harness/cluster/members/group-scenario.ts'
import {
  rebalanceLines,
  type MeasuredRebalance,
  measuredRebalances,
  worstPause,
} from '../../harness/cluster/members/measured-rebalances.ts'
import { apacheKafka, MILLRACE } from '../../harness/cluster/node-program.ts'
import { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { releasedProgram } from '../../harness/cluster/released-program.ts'
import { exitWith, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- rolling [--client kafkajs|platformatic] [--members 10] [--add 10] [--partitions 900] [--rate 200] [--json] [--kafka | --from RELEASE]
kafkajs uses the classic group protocol, platformatic the new one (KIP-848). Without --client, both are tested. --kafka tests Apache Kafka instead of Millrace
(needs Java and KAFKA_LIBS=<directory of its jars>). Its log has no rebalances, so only the pauses of members are reported.
--from starts with a released version, such as 3521d7e3, so that the restarts upgrade the cluster. One more restart follows.
With more than ${LIMITS.undividedPartitions} partitions, the metadata must have switched to the format for large clusters before that restart.`
const { values, say } = program(USAGE, {
  client: ['kafkajs', 'platformatic'],
  members: '10',
  add: '10',
  partitions: '900',
  rate: '200',
  kafka: false,
  from: '',
  json: false,
})

const REST_MS = 3_000
const TIMEOUT_MS = 120_000

interface Step {
  readonly what: string
  /** From the start of the step until the group was stable again. */
  readonly span: Span
  readonly rebalances: readonly MeasuredRebalance[]
  /** The longest pause of each member during the step. */
  readonly pausesMs: readonly number[]
}

async function step(
  cluster: ProcessCluster,
  scenario: GroupScenario,
  what: string,
  act: () => Promise<void>,
): Promise<Step> {
  const startedMs = Date.now()
  await act()
  await scenario.settled()
  const span = { startedMs, endedMs: Date.now() }
  // Wait for late rebalances and pauses, which belong to this step.
  await sleep(REST_MS)
  scenario.processes.refresh()
  const wide = { startedMs, endedMs: span.endedMs + REST_MS }
  const rebalances = measuredRebalances(cluster, scenario, wide)
  const pausesMs = scenario.pausesOver(span).map((pauses) => longestWithin(pauses, wide))
  const numbers = `pause of a member: median ${median(pausesMs)} ms, worst ${Math.max(0, ...pausesMs)} ms`
  say(`${what}: stable after ${span.endedMs - startedMs} ms, ${rebalances.length} rebalances, ${numbers}`)
  for (const line of rebalances.length > 0 ? rebalanceLines(rebalances) : []) say(`  ${line}`)
  return { what, span, rebalances, pausesMs }
}

async function restart(cluster: ProcessCluster, scenario: GroupScenario, id: number): Promise<void> {
  const node = cluster.node(id)
  await node.kill('SIGTERM')
  node.start(values.kafka ? undefined : MILLRACE)
  await node.listening(TIMEOUT_MS)
  await waitFor('all replicas in sync', TIMEOUT_MS, async () => {
    const { partitions } = await scenario.client.admin.describeTopic(scenario.topic)
    return partitions.every(({ isr }) => isr.length === cluster.nodes.length) ? true : null
  })
}

async function awaitLargeFormat({ nodes }: ProcessCluster): Promise<void> {
  const switched = 'the metadata has switched to the format for large clusters'
  const line = await waitFor(
    `a controller to log "${switched}"`,
    TIMEOUT_MS,
    async () => nodes.flatMap((node) => node.lines()).find(({ event }) => event === switched) ?? null,
  )
  say(`${switched} with entry ${String(line['index'])}`)
}

interface Run {
  readonly client: string
  readonly steps: readonly Step[]
  readonly outcome: Outcome
}

async function run(client: MemberClient): Promise<Run> {
  const [members = 0, add = 0, partitions = 0, rate = 0] = [
    values.members,
    values.add,
    values.partitions,
    values.rate,
  ].map(Number)
  say(`\n${client}: three processes, ${members} members, ${partitions} partitions, ${rate} records a second`)
  const first = values.from === '' ? MILLRACE : await releasedProgram(values.from)
  const cluster = await ProcessCluster.start(3, [], values.kafka ? apacheKafka() : first)
  const scenario = new GroupScenario(cluster, { client, partitions, rate, members })
  let good = false
  try {
    await scenario.begin(cluster.bootstrap)
    await sleep(REST_MS)
    say('all members are reading')
    const steps: Step[] = []
    for (const { id } of cluster.nodes)
      steps.push(await step(cluster, scenario, `restart of node ${id}`, () => restart(cluster, scenario, id)))
    if (first !== MILLRACE && partitions > LIMITS.undividedPartitions) await awaitLargeFormat(cluster)
    if (first !== MILLRACE)
      steps.push(await step(cluster, scenario, 'second restart of node 1', () => restart(cluster, scenario, 1)))
    const adding = async (): Promise<void> => {
      for (let at = 0; at < add; at++) scenario.processes.join()
    }
    if (add > 0) steps.push(await step(cluster, scenario, `${add} additional members`, adding))
    const outcome = await scenario.finish()
    good = outcome.good
    say(outcomeLines(outcome).join('\n'))
    return { client, steps, outcome }
  } finally {
    await scenario.stop()
    await cluster.stop(!good)
  }
}

function summary({ client, steps }: Run): void {
  const rebalances = steps.flatMap((one) => one.rebalances)
  const worsts = rebalances.map(worstPause)
  const pauses = `median ${median(worsts)} ms, worst ${Math.max(0, ...worsts)} ms`
  say(`${client}: ${rebalances.length} rebalances, pause of the slowest member: ${pauses}`)
}

async function main(): Promise<boolean> {
  const clients = values.client.filter((name): name is MemberClient => name === 'kafkajs' || name === 'platformatic')
  if (clients.length !== values.client.length || (values.kafka && values.from !== '')) throw new Error(USAGE)
  const runs: Run[] = []
  for (const client of clients) runs.push(await run(client))
  say('')
  for (const one of runs) summary(one)
  const good = runs.every(({ outcome }) => outcome.good)
  if (values.json) process.stdout.write(`${JSON.stringify({ good, runs })}\n`)
  return good
}

await exitWith(main())
