import { runSteps } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { LeaderlessReport } from '../../src/index.ts'
import { directory, Harness } from '../harness.ts'

/** Checks twice, because only partitions that had no leader at both checks are reported. */
function checkTwice(report: LeaderlessReport, cluster: Harness): readonly string[] {
  const check = (): readonly string[] =>
    runSteps(report.check(cluster.image, cluster.image.partitionsByCondition('leaderless'))).map(
      ({ level, event }) => `${level}: ${event}`,
    )
  return [...check(), ...check()]
}

describe('partitions without a leader', () => {
  test('are reported once, in one message if they wait for the same broker, and again when they have a leader', () => {
    const cluster = new Harness().start(1, 2)
    cluster.topic(
      't',
      Array.from({ length: 5 }, () => [2]),
    )
    cluster.topic('u', [[1]])
    const report = new LeaderlessReport()
    expect(checkTwice(report, cluster)).toEqual([])
    cluster.fence(2)
    const waits = 'error: 5 partitions have no leader: they are waiting for node 2 (t-0, t-1, t-2 and 2 more)'
    expect(checkTwice(report, cluster)).toEqual([waits])
    expect(checkTwice(report, cluster)).toEqual([])
    cluster.fence(1)
    expect(checkTwice(report, cluster)).toEqual(['error: partition u-0 has no leader: it is waiting for node 1'])
    cluster.start(2)
    expect(checkTwice(report, cluster)).toEqual(['info: partitions no longer wait for node 2'])
  })

  test('are reported in a bounded number of messages', () => {
    const ids = Array.from({ length: 12 }, (_, at) => at + 1)
    const cluster = new Harness().start(...ids)
    cluster.topic(
      't',
      ids.flatMap((id) => ids.slice(id).map((other) => [id, other])),
      { 'min.insync.replicas': '2' },
    )
    for (const id of ids) cluster.fence(id)
    const lines = checkTwice(new LeaderlessReport(), cluster)
    expect(lines).toHaveLength(51)
    expect(lines.at(-1)).toContain('16 partitions have no leader: they are waiting for other nodes')
  })

  test('are not reported during an election', () => {
    const cluster = new Harness().start(1)
    cluster.topic('t', [[1]])
    const report = new LeaderlessReport()
    cluster.fence(1)
    expect(runSteps(report.check(cluster.image, cluster.image.partitionsByCondition('leaderless')))).toEqual([])
    cluster.start(1)
    expect(checkTwice(report, cluster)).toEqual([])
  })

  test('name the missing log directory if the node is running', () => {
    const cluster = new Harness().start(1)
    cluster.topic('t', [[1]])
    const rest = { directories: [directory(1, 1)] }
    const check = (): readonly string[] => checkTwice(new LeaderlessReport(), cluster)
    cluster.register(1, { ...rest, offlineDirectories: [directory(1)], offlinePaths: ['/more'] })
    cluster.heartbeat(1)
    const event =
      'error: partition t-0 has no leader: it is waiting for log directory /more of node 1, which is offline'
    expect(check()).toEqual([event])
    cluster.register(1, rest)
    cluster.heartbeat(1)
    expect(check()).toEqual([expect.stringContaining('of node 1, which was emptied or removed from log.dirs')])
  })

  test('name every node that could lead, or the operator if no replica is known to be complete', () => {
    const cluster = new Harness({ 'min.insync.replicas': '2' }).start(1, 2)
    const topic = cluster.topic('t', [[1, 2]])
    cluster.fence(1)
    cluster.fence(2)
    const check = (): readonly string[] => checkTwice(new LeaderlessReport(), cluster)
    expect(check()).toEqual(['error: partition t-0 has no leader: it is waiting for node 1 or node 2'])
    const damaged = [{ topicId: topic.id, partition: 0 }]
    for (const id of [1, 2]) cluster.register(id, { damaged })
    expect(check()).toEqual([expect.stringContaining('it is waiting for an operator')])
  })

  test('name the nodes that may have more than a last leader that was restored', () => {
    const cluster = new Harness({ 'min.insync.replicas': '1' }).start(1, 2, 3)
    cluster.topic('t', [[1, 2, 3]])
    for (const id of [2, 3]) cluster.fence(id)
    const generations = (generation: number) => [{ directoryId: directory(1), generation }]
    cluster.ask({ kind: 'reportGenerations', brokerId: 1, brokerEpoch: cluster.epoch(1), generations: generations(50) })
    cluster.register(1, { generations: generations(49) })
    cluster.heartbeat(1)
    expect(checkTwice(new LeaderlessReport(), cluster)).toEqual([
      expect.stringMatching(/waiting for node 2 and node 3, because the last leader was restored .* --unclean/),
    ])
  })

  test('name a node that was unregistered, and what to do without it', () => {
    const cluster = new Harness().start(1)
    cluster.topic('t', [[1]])
    cluster.ask({ kind: 'unregisterBroker', brokerId: 1 })
    expect(checkTwice(new LeaderlessReport(), cluster)).toEqual([
      expect.stringMatching(/waiting for node 1, which was unregistered; if it does not come back, .* --unclean/),
    ])
  })
})
