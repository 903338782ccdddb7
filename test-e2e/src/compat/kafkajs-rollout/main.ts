// Switches a group's members one by one from kafkajs to @millrace/kafkajs and back again, while records are written. A
// broker is killed during both the rollout and the rollback. Checks that no record is lost, and that each library has
// acted as leader of the mixed group. Takes two minutes.
import type { Cluster } from '@millrace/chaos'
import { GroupScenario, outcomeLines } from '../../harness/cluster/members/group-scenario.ts'
import type { MemberClient } from '../../harness/cluster/members/member.ts'
import { apacheKafka, MILLRACE } from '../../harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../harness/cluster/local-cluster.ts'
import { exitWith, program } from '../../harness/program.ts'

const USAGE =
  'npm run e2e -- kafkajs-rollout [--members 3] [--partitions 12] [--rate 1000] [--against millrace|kafka] [--json]'
const { values, say, whole } = program(USAGE, {
  members: '3',
  partitions: '12',
  rate: '1000',
  against: 'millrace',
  json: false,
})

/**
 * Replaces all members one by one, the group leader last. Returns the client libraries that led the group while both
 * libraries had members.
 */
async function roll(cluster: Cluster, scenario: GroupScenario, client: MemberClient): Promise<MemberClient[]> {
  const { processes } = scenario
  const leaders: MemberClient[] = []
  const outdated = processes.running.toSorted((a, b) => Number(a.isLeader) - Number(b.isLeader))
  for (const [index, member] of outdated.entries()) {
    processes.join(client)
    await scenario.settled()
    const leader = processes.running.find(({ isLeader }) => isLeader)?.client
    if (leader !== undefined) leaders.push(leader)
    say(`started ${client} ${index + 1} of ${outdated.length}; ${leader} leads the group`)
    if (index === 0) await killCoordinator(cluster, scenario)
    await member.leave()
  }
  await scenario.settled()
  return leaders
}

/**
 * Kills the broker that coordinates the group, which is also the leader of some partitions. Restarts the broker once
 * every member is reading again.
 */
async function killCoordinator(cluster: Cluster, scenario: GroupScenario): Promise<void> {
  const node = cluster.node(await scenario.coordinator())
  await node.kill('SIGKILL')
  say(`killed broker ${node.id}, the group's coordinator`)
  await scenario.settled()
  await cluster.startAll()
}

/** Returns the longest gap between two reads of any group member that uses this client library. */
function longestPauseMs({ processes }: GroupScenario, client: MemberClient): number {
  return processes.members
    .filter((member) => member.client === client)
    .flatMap(({ readings: { all } }) => all.map(({ atMs }, index) => atMs - (all[index - 1]?.atMs ?? atMs)))
    .reduce((longest, ms) => Math.max(longest, ms), 0)
}

async function main(): Promise<boolean> {
  if (!['millrace', 'kafka'].includes(values.against))
    throw new Error(`--against ${values.against}: use millrace or kafka`)
  const members = whole('members', 1)
  const size = { members, partitions: whole('partitions', members + 1), rate: whole('rate', 1) }
  const cluster = await startCluster(3, FEW_INTERNAL_PARTITIONS, values.against === 'kafka' ? apacheKafka() : MILLRACE)
  // Keep kafkajs's low default retry count. While kafkajs retries a dead coordinator, it keeps reading partitions that
  // it no longer owns.
  const retries = 5
  const scenario = new GroupScenario(cluster, { client: 'kafkajs', retries, ...size })
  let good = false
  try {
    await scenario.begin(cluster.bootstrap)
    say(`${members} kafkajs members read ${size.rate} records a second`)
    const deployment = await roll(cluster, scenario, 'millrace-kafkajs')
    const rollback = await roll(cluster, scenario, 'kafkajs')
    const leaders = [...new Set([...deployment, ...rollback])]
    const outcome = await scenario.finish()
    good = outcome.good && leaders.length === 2
    say(['', `leaders      ${leaders.join(', ')}`, ...outcomeLines(outcome)].join('\n'))
    const pauses = leaders.map((client) => ({ client, ms: longestPauseMs(scenario, client) }))
    for (const { client, ms } of pauses) say(`pause        at most ${ms} ms with ${client}`)
    if (leaders.length < 2) say('WRONG        only one library has led the mixed group')
    if (values.json) process.stdout.write(`${JSON.stringify({ good, leaders, pauses, outcome })}\n`)
  } finally {
    await scenario.stop()
    await cluster.close({ keep: !good })
  }
  return good
}

await exitWith(main())
