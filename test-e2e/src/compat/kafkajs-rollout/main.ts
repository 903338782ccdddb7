// Switches a group's members one by one from kafkajs to @millrace/kafkajs and back again, while records are written. A
// broker is killed during both the rollout and the rollback. Checks that no record is lost, and that each library has
// acted as leader of the mixed group. Takes two minutes.
import type { Mix } from '@millrace/chaos'
import type { MemberClient } from '../../faults/orders/member-clients.ts'
import { eventsOf, handlingsOf, type Member, OrderGroup } from '../../faults/orders/order-group.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { apacheKafka, MILLRACE } from '../../harness/cluster/node-program.ts'
import { highest } from '../../harness/report/statistics.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { whileKilled } from '../../harness/trial/schedules.ts'

const USAGE = 'npm run e2e -- kafkajs-rollout [--members 3] [--partitions 12] [--rate 1000] [--against millrace|kafka]'
const cli = faultProgram(USAGE, { members: '3', partitions: '12', rate: '1000', against: 'millrace' })
const members = cli.whole('members', 1)
const size = { members, partitions: cli.whole('partitions', members + 1), rate: cli.whole('rate', 1) }
const program = cli.one('against', ['millrace', 'kafka']) === 'kafka' ? apacheKafka() : MILLRACE

const isLeader = (member: Member): boolean => eventsOf(member).at(-1)?.isLeader === true

function longestPauseMs(member: Member): number {
  return highest(handlingsOf(member).map(({ startedMs }, at, all) => startedMs - (all[at - 1]?.startedMs ?? startedMs)))
}

await cli.finish(async (stage) => {
  const { cluster } = await stage.open(prepareCluster(3, FEW_INTERNAL_PARTITIONS, program))
  // Keep kafkajs's low default retry count. While kafkajs retries a dead coordinator, it keeps reading partitions that
  // it no longer owns.
  const group = await OrderGroup.start(stage, { client: 'kafkajs', retries: 5, ...size })
  /** The libraries that led the group while both had members. */
  const leaders = new Set<MemberClient>()

  /** Replaces all members one by one, the group's leader last. */
  async function* schedule(): AsyncGenerator<Mix> {
    for (const client of ['millrace-kafkajs', 'kafkajs'] as const)
      for (const [at, member] of group.running.toSorted((a, b) => +isLeader(a) - +isLeader(b)).entries()) {
        await group.join(client)
        await group.settled()
        for (const leader of group.running.filter(isLeader)) leaders.add(leader.client)
        stage.say(`started ${client} ${at + 1} of ${members}`)
        if (at === 0) yield whileKilled([cluster.node(await group.coordinator())], () => group.settled())
        await member.process.stop()
        if (at === members - 1) await group.settled()
      }
  }

  return {
    progress: () => group.load.acknowledged.length,
    schedule: schedule(),
    async check() {
      stage.expect(leaders.size === 2, 'one-leader', 'only one library has led the mixed group')
      const figures = { ...(await group.check()) }
      for (const [client, all] of Map.groupBy(group.members, (member) => member.client))
        figures[`longest pause of ${client}, ms`] = highest(all.map(longestPauseMs))
      return figures
    },
  }
})
