import type { BrokerStatus } from '@millrace/broker'
import type { BrokerImage, ClusterImage, PartitionImage } from '@millrace/metadata'
import { describe, expect, it } from 'vitest'
import { controllerWarnings, Health } from '../../src/http/health.ts'

const DIRECTORY = { path: '/data', state: 'online', neededBytes: 80 * 2 ** 20 } as BrokerStatus['directories'][number]
const RUNNING = {
  phase: 'running',
  serving: true,
  fenced: false,
  controllerId: 2,
  directories: [DIRECTORY],
} as unknown as BrokerStatus

function image(...isrs: (readonly number[])[]): ClusterImage {
  const partitions = isrs.map(
    (isr, at) =>
      ({
        leader: isr[0] ?? -1,
        isr,
        addingReplicas: [],
        replicas: [1, 2, 3],
        directories: [`disk-${at}`, 'x', 'y'],
      }) as unknown as PartitionImage,
  )
  const broker = { directories: ['disk-0'], offlineDirectories: [{ directoryId: 'disk-1', path: '/more' }] }
  return { partitionsOf: () => partitions, brokers: new Map([[1, broker]]) } as unknown as ClusterImage
}

function reasonsOf(status: Partial<BrokerStatus>, cluster = image([1, 2, 3])): readonly string[] {
  return new Health(1).readiness({ ...RUNNING, ...status }, cluster).reasons.map(({ reason }) => reason)
}

describe('a node', () => {
  it.each([
    [{ phase: 'opening', controllerId: -1, fenced: true, serving: false }, 'opening-logs'],
    [{ phase: 'starting', controllerId: -1, fenced: true, serving: false }, 'no-controller'],
    [{ phase: 'starting', fenced: true }, 'starting'],
    [{ fenced: true }, 'fenced'],
    [{ serving: false }, 'paused'],
    [{ controllerId: -1, isolation: 'certain' }, 'isolated'],
    [{ directories: [{ ...DIRECTORY, state: 'stalled' }] }, 'disk-stalled'],
    [{ phase: 'draining' }, 'stopping'],
  ] as const)('is not ready with %j: %s', (status, reason) => {
    expect(reasonsOf(status)).toEqual([reason])
  })

  it('stays ready during an election, and says that there is no controller', () => {
    const { ready, warnings } = new Health(1).readiness({ ...RUNNING, controllerId: -1 }, image([1, 2]))
    expect([ready, warnings.map(({ reason }) => reason)]).toEqual([true, ['no-controller']])
  })

  it('stays ready if it may be the last one, and says that it may be isolated', () => {
    const status = { ...RUNNING, controllerId: -1, isolation: 'possible' } as const
    const { ready, warnings } = new Health(1).readiness(status, image([1, 2]))
    expect([ready, warnings.map(({ reason }) => reason)]).toEqual([true, ['no-controller', 'isolated']])
  })

  it('warns when the disk of its metadata log hangs', () => {
    const reasons = (diskStalled: boolean) => controllerWarnings({ diskStalled } as never).map(({ reason }) => reason)
    expect([reasons(false), reasons(true)]).toEqual([[], ['disk-stalled']])
  })

  it('stays ready while one of its disks can be used', () => {
    const directories = [DIRECTORY, { ...DIRECTORY, path: '/more', state: 'full' as const }]
    const { ready, warnings } = new Health(1).readiness({ ...RUNNING, directories }, image([1, 2]))
    expect([ready, warnings.map(({ reason }) => reason)]).toEqual([true, ['disk-full']])
    expect(warnings[0]?.message).toContain('it rejects writes until 80 MiB are free')
  })

  it('is ready after a start only when its replicas are in sync, and later also if one falls behind', () => {
    const health = new Health(1)
    const behind = image([2, 3], [1, 2], [])
    expect(health.readiness(RUNNING, behind)).toMatchObject({
      ready: false,
      reasons: [{ reason: 'catching-up', message: expect.stringContaining(': 1 of its replicas') as string }],
    })
    expect(health.readiness(RUNNING, image([2, 3, 1], [1, 2], []))).toMatchObject({ ready: true })
    expect(health.readiness(RUNNING, behind)).toMatchObject({ ready: true })
  })

  it('that starts without one of its disks is not ready because of the disk, and copies the replicas of the others', () => {
    const health = new Health(1)
    const status = { ...RUNNING, directories: [DIRECTORY, { ...DIRECTORY, path: '/more', state: 'offline' as const }] }
    const reasons = (...isrs: (readonly number[])[]): readonly string[] =>
      health.readiness(status, image(...isrs)).reasons.map(({ reason }) => reason)
    expect(reasons([2, 3], [2, 3])).toEqual(['catching-up', 'disk-offline'])
    expect(reasons([1, 2, 3], [2, 3])).toEqual(['disk-offline'])
    expect(health.readiness(status, image([1, 2, 3], [2, 3])).warnings).toEqual([])
    expect(reasons([1, 2, 3])).toEqual([])
  })
})

describe('a node with full disks', () => {
  const status = { ...RUNNING, directories: [{ ...DIRECTORY, state: 'full' as const }] }
  const FULL = { fullDirectories: ['disk'] }

  /**
   * Builds a metadata image in which node 1 has a full disk, and follows node 2 in one partition. `isr` is that
   * partition's ISR.
   */
  function cluster(others: readonly Partial<BrokerImage>[], isr = [2, 1]): ClusterImage {
    const usual = { rack: null, directories: ['disk'], fullDirectories: [], offlineDirectories: [] }
    const brokers = [FULL, ...others].map((overrides, at) => [at + 1, { ...usual, id: at + 1, ...overrides }] as const)
    const partition = { leader: 2, isr, addingReplicas: [], replicas: [1, 2], directories: ['disk', 'disk'] }
    return { partitionsOf: () => [partition], brokers: new Map(brokers) } as unknown as ClusterImage
  }

  const pod = { rack: 'machine-2', endpoints: [{ host: 'pod-1' }] } as unknown as Partial<BrokerImage>

  it.each([
    ['all others are full, too', [FULL, FULL]],
    ['those with room are down or stop', [{ fenced: true }, { shuttingDown: true }]],
    ['the only one with room is not ready because of its machine', [{ ...pod, ...FULL }, pod]],
  ])('stays ready, so that retention can be lowered, if %s', (_, others) => {
    expect(new Health(1).readiness(status, cluster(others))).toMatchObject({
      ready: true,
      warnings: [{ reason: 'disk-full' }],
    })
  })

  it('blocks a rolling restart while another node has space', () => {
    expect(reasonsOf(status, cluster([FULL, {}]))).toEqual(['disk-full'])
    expect(reasonsOf(status, cluster([{}, {}], [2]))).toEqual(['catching-up', 'disk-full'])
  })

  it('waits for a lagging replica after startup only if its leader has space', () => {
    const health = new Health(1)
    expect(health.readiness(status, cluster([FULL, FULL], [2])).ready).toBe(true)
    expect(health.readiness(RUNNING, cluster([{}, {}], [2])).reasons).toMatchObject([{ reason: 'catching-up' }])
  })
})
