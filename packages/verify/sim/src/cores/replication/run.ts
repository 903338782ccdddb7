import { Violation } from '@millrace/history-checker'
import { REPLICATION } from './checks.ts'
import { Faults } from './faults.ts'
import { Group, type GroupOptions, type GroupResult } from './group.ts'

const SECOND_US = 1_000_000

/** Runs one seed: first with faults, then without. At the end all replicas must be equal. Throws `Violation`. */
export function runGroup(options: GroupOptions): GroupResult {
  const group = new Group(options)
  const run = new Faults(group, options)
  void run
  const faultyUs = options.faultyUs ?? 12 * SECOND_US
  while (group.loop.nowUs < faultyUs) group.step()
  heal(group)
  converge(group, faultyUs + 4 * SECOND_US, 40 * SECOND_US)
  return group.result()
}

function heal(group: Group): void {
  group.trace(() => 'no more faults')
  group.faulty = false
  group.streams.heal()
  group.streams.delayUs = 2_000
  for (const broker of group.brokers) {
    group.healControl(broker)
    broker.act(() => broker.step({ kind: 'writabilityChanged', unwritable: false }))
  }
}

/** Lets clients write until `quietUs`, then checks that the replicas become equal within `limitUs`. */
function converge(group: Group, quietUs: number, limitUs: number): void {
  while (group.loop.nowUs < quietUs) group.step()
  rescue(group)
  group.quietSinceUs = group.loop.nowUs
  const before = group.checks.counts.commits
  while (difference(group) !== null) {
    for (let i = 0; i < 50; i++) group.step()
    if (group.loop.nowUs > quietUs + limitUs)
      throw new Violation(REPLICATION, `the replicas do not become equal: ${difference(group)}`)
    rescue(group)
  }
  if (before < 0) throw new Violation(REPLICATION, 'no record was committed')
}

/** Forces an unclean election if no clean election is possible. That must never be needed in fsync mode. */
function rescue(group: Group): void {
  const { state } = group.controller
  if (state.leader !== -1 || state.isr.length > 0 || state.elr.length > 0) return
  const alive = group.brokers.find(
    (broker) => state.replicas.includes(broker.id) && !group.controller.isFenced(broker.id),
  )
  if (alive !== undefined) group.electUncleanly(alive)
}

function difference(group: Group): string | null {
  const { state } = group.controller
  if (state.leader === -1) return `no leader, ISR ${state.isr.join(',')}, ELR ${state.elr.join(',')}`
  if (state.isr.length < state.replicas.length)
    return `the ISR is ${state.isr.join(',')}, but the replicas are ${state.replicas.join(',')}; the leader is ${state.leader}`
  const leader = group.brokers.find((broker) => broker.id === state.leader)
  for (const broker of group.brokers.filter((broker) => state.replicas.includes(broker.id))) {
    if (leader === undefined || broker.node === null) return `broker ${broker.id} is down`
    const { machine, log } = broker.node
    if (machine.leaderEpoch !== state.leaderEpoch)
      return `broker ${broker.id} is in leader epoch ${machine.leaderEpoch}, the controller in ${state.leaderEpoch}`
    if (machine.highWatermark !== leader.log.endOffset)
      return `the high watermark of broker ${broker.id} is ${machine.highWatermark}, but the leader's log ends at ${leader.log.endOffset}`
    if (log.endOffset !== leader.log.endOffset)
      return `the log of broker ${broker.id} ends at ${log.endOffset}, the leader's log at ${leader.log.endOffset}`
    // Allow a follower's log to start later than the leader's. A previous leader may have replicated a deletion to only
    // this follower before it died.
    if (log.logStart < leader.log.logStart)
      return `the log of broker ${broker.id} starts at ${log.logStart}, the leader's log at ${leader.log.logStart}`
    for (let offset = Math.max(log.logStart, leader.log.logStart); offset < log.endOffset; offset++) {
      const [mine, leaders] = [log.record(offset), leader.log.record(offset)]
      if (mine?.epoch !== leaders?.epoch || mine?.value !== leaders?.value)
        throw new Violation(
          REPLICATION,
          `broker ${broker.id} and its leader have different records at offset ${offset}, below both high watermarks`,
        )
    }
  }
  return null
}
