import { setTimeout as sleep } from 'node:timers/promises'
import { AlterPartitionReassignmentsApi, ElectLeadersApi } from '@millrace/protocol'
import { action, type Action } from '../action.ts'
import { javaHash } from '../prefixes.ts'
import type { Fixture } from '../scene.ts'
import { PROPERTIES } from '../settings.ts'

const TIMEOUT_MS = 30_000

/**
 * Moves the group and transaction coordinators to other brokers. The coordinators lose their in-memory state, but keep
 * their logs.
 */
const moveCoordinators = action({}, async (fixture) => {
  await moveLeader(fixture, '__consumer_offsets', partitionOf(fixture.group, 'offsets.topic.num.partitions'))
  await moveLeader(
    fixture,
    '__transaction_state',
    partitionOf(fixture.transactionalId, 'transaction.state.log.num.partitions'),
  )
  return 'moved'
})

export const FAILOVER: Readonly<Record<string, Action>> = { moveCoordinators }

function partitionOf(
  key: string,
  setting: 'offsets.topic.num.partitions' | 'transaction.state.log.num.partitions',
): number {
  return javaHash(key) % Number(PROPERTIES[setting])
}

/** Makes the next replica the preferred one, and elects it. */
async function moveLeader(fixture: Fixture, topic: string, partitionIndex: number): Promise<void> {
  const [first, ...others] = await fixture.replicasOf(topic, partitionIndex)
  const replicas = [...others, first as number]
  const anyone = { to: { port: fixture.ports[0] as number } }
  const topics = [{ name: topic, partitions: [{ partitionIndex, replicas }] }]
  const move = { timeoutMs: TIMEOUT_MS, allowReplicationFactorChange: true, topics }
  await fixture.ask(AlterPartitionReassignmentsApi, 0, move, anyone)
  const election = {
    electionType: 0,
    topicPartitions: [{ topic, partitions: [partitionIndex] }],
    timeoutMs: TIMEOUT_MS,
  }
  const deadline = Date.now() + TIMEOUT_MS
  while (!(await fixture.isLed(topic, partitionIndex, replicas[0] as number))) {
    if (Date.now() > deadline) throw new Error(`partition ${partitionIndex} of ${topic} has not moved`)
    await fixture.ask(ElectLeadersApi, 2, election, anyone)
    await sleep(20)
  }
}
