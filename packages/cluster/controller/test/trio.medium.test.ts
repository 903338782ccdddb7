import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { Trio } from './trio.ts'
import type { Node } from './trio.ts'

let trio: Trio

async function formed(snapshotMaxBytes?: number): Promise<Node> {
  trio = new Trio(snapshotMaxBytes)
  trio.start()
  await trio.until(() => trio.nodes.size === 3 && trio.settled, 'three unfenced brokers')
  return trio.leader as Node
}

async function createTopic(node: Node, name: string, partitions: number): Promise<void> {
  trio.ask(node, () => node.createTopic(name, partitions))
  await trio.until(() => trio.settled && trio.leader?.image.topicByName(name) !== null, `topic ${name} everywhere`)
}

describe('three nodes with a real quorum', () => {
  test('create a cluster, unfence their brokers and create a topic', async () => {
    const leader = await formed()
    await createTopic(leader, 't', 12)
    const [first, ...others] = [...trio.nodes.values()]
    expect(first?.image.clusterId).not.toBeNull()
    for (const other of others) expect(other.image.snapshot()).toEqual(first?.image.snapshot())
    expect(first?.image.topicByName('t')?.partitions.every(({ isr }) => isr.length === 3)).toBe(true)
  })

  test('replace a killed node in all leaderships at once, even if it was the active controller', async () => {
    const leader = await formed()
    await createTopic(leader, 't', 12)
    trio.kill(leader.id)
    const survivors = [...trio.nodes.values()]
    const moved = (): boolean =>
      survivors.every((node) =>
        node.image
          .topicByName('t')
          ?.partitions.every((partition) => partition.leader !== leader.id && partition.leader !== -1),
      )
    // Wait less than the 3 s session timeout. The controller must notice the death sooner, from a refused connection.
    await trio.until(moved, 'leaderships among the survivors', 2500)
    expect(survivors.every((node) => node.image.brokers.get(leader.id)?.fenced)).toBe(true)
    for (const node of survivors)
      expect(node.image.brokers.get(node.id)).toMatchObject({ fenced: false, epoch: node.epoch })
  })

  test('accept a restarted node as a new incarnation that continues with its metadata', async () => {
    const leader = await formed()
    await createTopic(leader, 't', 3)
    const victim = [...trio.nodes.values()].find((node) => node !== leader) as Node
    const epoch = victim.epoch
    trio.kill(victim.id)
    await createTopic(leader, 'failed', 3).catch(() => undefined)
    await trio.until(() => leader.image.brokers.get(victim.id)?.fenced === true, 'the fencing')
    trio.start(victim.id)
    await trio.until(() => trio.settled, 'the restarted node')
    const back = trio.node(victim.id)
    expect(back.epoch).toBeGreaterThan(epoch)
    expect(back.snapshots).toBe(0)
    expect(back.image.snapshot()).toEqual(leader.image.snapshot())
  })

  test('keep the metadata when all of them restart, from snapshots', async () => {
    const leader = await formed(4000)
    for (let i = 0; i < 6; i++) await createTopic(leader, `t${i}`, 20)
    for (const id of [1, 2, 3]) trio.kill(id)
    trio.start()
    await trio.until(() => trio.settled, 'all restarted nodes')
    const again = trio.leader as Node
    expect(again.controller.image.topics.size).toBe(6)
    for (const topic of again.image.topics.values())
      for (const partition of topic.partitions) expect(partition.leader).not.toBe(-1)
  })

  test('let a broker stop after its leaderships have moved', async () => {
    const leader = await formed()
    await createTopic(leader, 't', 9)
    const leaving = [...trio.nodes.values()].find((node) => node !== leader) as Node
    leaving.wantShutdown = true
    await trio.until(() => leaving.mayShutDown, 'the permission', 2000)
    const partitions = leader.image.topicByName('t')?.partitions ?? []
    expect(partitions.some((partition) => partition.leader === leaving.id || partition.isr.includes(leaving.id))).toBe(
      false,
    )
  })

  test('carry a request out once if the active controller stops before it is committed', async () => {
    const leader = await formed()
    const client = [...trio.nodes.values()].find((node) => node !== leader) as Node
    const end = leader.controller.raft?.lastIndex
    trio.ask(client, () => client.createTopic('orders', 3))
    await trio.until(() => leader.controller.raft?.lastIndex !== end, 'the entry')
    trio.ask(leader, () => leader.controller.stop(() => {}))
    await trio.until(() => trio.leader !== undefined && trio.leader !== leader, 'the next controller')
    await trio.until(() => trio.leader?.controller.image.topicByName('orders') !== null, 'the topic')
    // The error must not be NOT_CONTROLLER, or the broker would repeat the request with the next controller.
    expect(client.replies.map(({ response }) => response)).toEqual([ErrorCode.REQUEST_TIMED_OUT])
  })

  test('continue after the active controller transferred its leadership', async () => {
    const leader = await formed()
    await createTopic(leader, 't', 3)
    await trio.answer((answered) => trio.ask(leader, () => leader.controller.stop(answered)))
    await trio.until(() => trio.leader !== undefined && trio.leader !== leader, 'another controller')
    const next = trio.leader as Node
    await trio.until(() => [...trio.nodes.values()].every((node) => node.registrations === 2), 'all brokers at it')
    trio.ask(next, () => next.createTopic('later', 3))
    await trio.until(
      () => [...trio.nodes.values()].every((node) => node.image.topicByName('later') !== null),
      'a new topic',
    )
    expect([...trio.nodes.values()].every((node) => node.image.brokers.get(node.id)?.fenced === false)).toBe(true)
  })
})
