import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { isCordoned, type LogDirReport } from '../../src/index.ts'
import { directory, Harness } from '../harness.ts'

const IDS = [directory(1), directory(1, 1)] as const

/** Starts broker 1 with the directories /d0 and /d1, and broker 2 as an earlier release. */
function started(...changes: readonly Partial<LogDirReport>[]) {
  const cluster = new Harness().start(2)
  const logDirs = IDS.map((directoryId, at) => ({
    directoryId,
    path: `/d${at}`,
    freeBytes: 1e9,
    isCordonedInFile: false,
    ...changes[at],
  }))
  cluster.register(1, { directories: IDS, disks: { logDirs } })
  cluster.heartbeat(1)
  const counts = () =>
    IDS.map((id) => [...cluster.image.partitionsOf(1)].filter((partition) => partition.directories.includes(id)).length)
  const create = (count: number): number[] => {
    for (let at = 0; at < count; at++) cluster.topic(`t${cluster.image.topics.size}`, [[1]])
    return counts()
  }
  const cordon = (value: string, name = '1') => {
    const resources = [{ kind: 4, name, operations: [{ name: 'cordoned.log.dirs', operation: 'set' as const, value }] }]
    return cluster.ask({ kind: 'incrementalAlterConfigs', resources, validateOnly: false })[0]
  }
  const report = { kind: 'reportDisks', brokerId: 1, brokerEpoch: cluster.epoch(1), logDirs, assignments: [] } as const
  return { cluster, counts, create, cordon, report }
}

test('small topics are spread over the disks in proportion to their free space', () => {
  expect(started().create(6)).toEqual([3, 3])
  expect(started({ freeBytes: 2e8 }).create(12)).toEqual([2, 10])
})

test('the replicas of one reassignment are spread, too', () => {
  const { cluster, counts } = started()
  cluster.topic('t', [[2], [2], [2], [2]])
  const partitions = [0, 1, 2, 3].map((partition) => ({ topic: 't', partition, replicas: [1] }))
  cluster.ask({ kind: 'alterReassignments', partitions, mayChangeFactor: false })
  expect(counts()).toEqual([2, 2])
})

test('a cordoned disk gets no replicas, and the dynamic setting replaces that of the file', () => {
  const { cluster, create, cordon } = started({ isCordonedInFile: true })
  expect(create(2)).toEqual([0, 2])
  cordon('/d1/')
  expect([create(4), isCordoned(cluster.image, 1)]).toEqual([[4, 2], false])
  cordon('/d0, /d1')
  expect(isCordoned(cluster.image, 1)).toBe(true)
})

test('a broker whose disks are all full or cordoned does not lead a new partition', () => {
  const { cluster } = started({ isCordonedInFile: true })
  cluster.heartbeat(1, { fullDirectories: [IDS[1]] })
  expect(cluster.topic('t', [[1, 2]]).partitions[0]).toMatchObject({ leader: 2, isr: [2] })
})

test('a cordon that would have no effect is refused', () => {
  const { cordon } = started()
  expect(cordon('/d2')?.message).toContain('/d2 is not a log directory of broker 1, which has /d0, /d1')
  expect([cordon('/d0', '2')?.error, cordon('*', '')?.error]).toEqual([
    ErrorCode.INVALID_CONFIG,
    ErrorCode.INVALID_CONFIG,
  ])
})

test('a small change of free space writes no record', () => {
  const { cluster, report } = started()
  const records = [9.5e8, 8e8].map((freeBytes) => {
    cluster.ask({ ...report, logDirs: report.logDirs.map((logDir) => ({ ...logDir, freeBytes })) })
    return cluster.records.length
  })
  expect(records).toEqual([0, 2])
})

test('an assignment applies once, and begins a leader epoch also if its directory is refused', () => {
  const { cluster, report } = started()
  const { id: topicId } = cluster.topic('t', [[1]])
  const assign = (leaderEpoch: number, directoryId: string) => {
    cluster.ask({ ...report, assignments: [{ topicId, partition: 0, leaderEpoch, directoryId }] })
    return cluster.image.partition(topicId, 0)
  }
  expect(assign(0, IDS[1])).toMatchObject({ leader: 1, leaderEpoch: 1, directories: [IDS[1]] })
  expect(assign(0, IDS[0])).toMatchObject({ leaderEpoch: 1, directories: [IDS[1]] })
  expect(assign(1, directory(2))).toMatchObject({ leaderEpoch: 2, directories: [IDS[1]] })
})
