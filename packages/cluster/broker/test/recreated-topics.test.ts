import { ErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { Cluster, eventually } from './cluster.ts'

describe('a topic that was deleted and created again', () => {
  it('can be written if the first log was still being created', async () => {
    await using cluster = await Cluster.started('created twice', 1)
    const held: (() => void)[] = []
    cluster.broker(1).faults.held = held
    cluster.controller.createTopic('t', [[1]])
    await cluster.createAgain('t', held)
    await eventually(async () => expect((await cluster.broker(1).produce('t', ['a'])).error).toBe(ErrorCode.NONE))
    expect(cluster.broker(1).log.lines.filter(({ level }) => level === 'error')).toEqual([])
  })
})

describe('a log that was created while its broker was not registered', () => {
  it('gets a replica of the next registration, which can change the ISR', async () => {
    await using cluster = await Cluster.started('created between', 2)
    const { controller } = cluster
    const broker = cluster.broker(1)
    const held: (() => void)[] = []
    broker.faults.held = held
    controller.createTopic('t', [[1, 2]])
    await eventually(() => expect(held.length).toBeGreaterThan(0))
    controller.decide({ kind: 'unregisterBroker', brokerId: 1 })
    controller.mute = true
    const { running } = broker
    await eventually(() => expect(running.inspection.applied).toBe(false))
    broker.faults.held = null
    for (const run of held) run()
    await eventually(() => expect(running.status().partitions.creating).toBe(0))
    controller.mute = false
    await cluster.isr('t', [1, 2])
    // Shrink the ISR, so that the new leader must request an expansion with its current broker epoch.
    controller.force('t', { leader: 1, isr: [1] })
    await cluster.isr('t', [1, 2])
  })
})
