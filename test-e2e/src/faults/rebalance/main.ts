// Kills, stops and adds consumers at random while records are written. Compares the records read with those written,
// and reports the cause and duration of each rebalance.
// Takes three minutes.
import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '../../harness/cluster/chance.ts'
import { unloggedRebalances } from '../../harness/cluster/members/rebalance-lines.ts'
import { MEMBER_CLIENTS } from '../../harness/cluster/members/member.ts'
import { median } from '../../harness/report/statistics.ts'
import { GroupScenario, type Outcome, outcomeLines } from '../../harness/cluster/members/group-scenario.ts'
import {
  rebalanceLines,
  type MeasuredRebalance,
  measuredRebalances,
  worstPause,
} from '../../harness/cluster/members/measured-rebalances.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { exitWith, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- rebalance [--seconds 180] [--members 10] [--partitions 30] [--rate 600] [--seed N] [--client ${MEMBER_CLIENTS.join('|')}] [--json]`
const { values, say } = program(USAGE, {
  seconds: '180',
  members: '10',
  partitions: '30',
  rate: '600',
  seed: String(Date.now() % 100_000),
  client: 'kafkajs',
  json: false,
})

interface Done {
  readonly atMs: number
  readonly what: string
}

/**
 * Kills, stops and adds members for the given time. The group size stays between half the initial size and the initial
 * size plus two.
 */
async function disturb(scenario: GroupScenario, seconds: number): Promise<Done[]> {
  const chance = seededRandom(Number(values.seed))
  const wanted = Number(values.members)
  const done: Done[] = []
  const endMs = Date.now() + seconds * 1000
  const note = (what: string): void => {
    done.push({ atMs: Date.now(), what })
    say(`${new Date().toISOString().slice(11, 19)} ${what}, ${scenario.processes.running.length} members are running`)
  }
  for (;;) {
    await sleep(2_000 + chance() * 8_000)
    if (Date.now() >= endMs) return done
    const { running } = scenario.processes
    const victim = running[Math.floor(chance() * running.length)]
    const dice = chance()
    const mayEnd = running.length > Math.max(1, wanted / 2)
    if (victim !== undefined && mayEnd && dice < 0.35) {
      await victim.kill()
      note(`killed ${victim.clientId}`)
    } else if (victim !== undefined && mayEnd && dice < 0.5) {
      await victim.leave()
      note(`stopped ${victim.clientId}`)
    } else if (running.length < wanted + 2) note(`added ${scenario.processes.join().clientId}`)
  }
}

function report(rebalances: readonly MeasuredRebalance[], outcome: Outcome): void {
  const worsts = rebalances.map(worstPause)
  say(
    [
      '',
      ...rebalanceLines(rebalances),
      '',
      `rebalances   ${rebalances.length}, without a cause ${rebalances.filter(({ causes }) => causes.length === 0).length}`,
      `pause        of the slowest member: median ${median(worsts)} ms, worst ${Math.max(0, ...worsts)} ms`,
      ...outcomeLines(outcome),
    ].join('\n'),
  )
}

async function main(): Promise<boolean> {
  const [seconds = 0, members = 0, partitions = 0, rate = 0] = [
    values.seconds,
    values.members,
    values.partitions,
    values.rate,
  ].map(Number)
  const client = MEMBER_CLIENTS.find((name) => name === values.client)
  if (client === undefined) throw new Error(`--client ${values.client}: use ${MEMBER_CLIENTS.join(', ')}`)
  say(`three processes, ${members} ${client} consumers, ${rate} records a second, ${seconds} s, seed ${values.seed}`)
  const cluster = await startCluster(3)
  const scenario = new GroupScenario(cluster, { client, partitions, rate, members })
  let good = false
  try {
    await scenario.begin(cluster.bootstrap)
    say('all members are reading')
    const fromMs = Date.now()
    const done = await disturb(scenario, seconds)
    const untilMs = Date.now()
    say('stopped writing; the members read the remaining records')
    const outcome = await scenario.finish()
    const rebalances = measuredRebalances(cluster, scenario, { startedMs: fromMs, endedMs: untilMs })
    const silent = rebalances.filter(({ causes }) => causes.length === 0)
    const unlogged = await unloggedRebalances(cluster, await scenario.coordinator(), scenario.group)
    good = outcome.good && silent.length === 0 && unlogged.length === 0
    report(rebalances, outcome)
    for (const line of unlogged) say(`WRONG        ${line}`)
    if (values.json)
      process.stdout.write(`${JSON.stringify({ good, seed: Number(values.seed), done, rebalances, outcome })}\n`)
  } finally {
    await scenario.stop()
    await cluster.close({ keep: !good })
  }
  return good
}

await exitWith(main())
