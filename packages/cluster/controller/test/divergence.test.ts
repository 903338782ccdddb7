import { ErrorCode, overrideLimits } from '@millrace/base'
import { createImage, NEWEST_LEVEL } from '@millrace/metadata'
import { describe, expect, test, vi } from 'vitest'
import { MetadataLoader } from '../../broker/src/controller-link/metadata-loader.ts'
import { Cluster, FakeBroker } from './cluster.ts'

/** Returns the metadata position that a real broker would report after receiving this fake broker's frames. */
function positionOf(broker: FakeBroker, { log, time }: Cluster): MetadataLoader['position'] {
  const feed = new MetadataLoader(
    createImage(),
    { log, timers: time, clock: time },
    { *react() {}, followed() {}, lostBrokers() {}, unreadable() {} },
  )
  for (const frame of broker.frames) if (frame.kind === 'records' || frame.kind === 'snapshot') feed.enqueue(frame)
  return feed.position
}

/** Starts a controller with one broker, and creates these topics. */
function after(topics: readonly string[]): { cluster: Cluster; position: MetadataLoader['position'] } {
  const { cluster, brokers } = Cluster.led([1])
  const [broker] = brokers as [FakeBroker]
  for (const name of topics) broker.createTopic(name, [[1]])
  return { cluster, position: positionOf(broker, cluster) }
}

const REFUSED = { kind: 'registrationRefused', error: ErrorCode.INCONSISTENT_CLUSTER_ID, retriable: false }

describe('a broker with an entry that the controllers have lost', () => {
  test.each([
    ['is ahead of them', [], {}],
    ['is ahead of them and of an older release', [], { appliedTerm: null, appliedChecksum: null }],
    ['they have used its index again in the same term', ['new-1', 'new-2'], {}],
    ['has it from a snapshot of another term', ['new-1', 'new-2'], { appliedTerm: 2, appliedChecksum: null }],
  ])('is refused: %s', (_name, topics, more) => {
    const { position } = after(['lost'])
    const { cluster } = after(topics)
    expect(cluster.broker(2).join({ ...position, ...more }).frames).toMatchObject([REFUSED])
    expect(cluster.controller.image.brokers.has(2)).toBe(false)
  })
})

describe('a broker is not refused', () => {
  test.each([
    ['with an entry of the log', {}],
    ['with a snapshot', { appliedChecksum: null }],
    ['of an older release', { appliedTerm: null, appliedChecksum: null }],
  ])('%s', (_name, more) => {
    const { cluster, position } = after(['kept'])
    cluster.quorum.follow(null)
    cluster.quorum.lead()
    expect(cluster.broker(2).join({ ...position, ...more }).frames[0]?.kind).toBe('registered')
  })

  test('with a snapshot that ends at an entry without records', () => {
    const { cluster } = after(['kept'])
    cluster.quorum.follow(null)
    cluster.quorum.lead()
    const { commitIndex: appliedIndex, term: appliedTerm } = cluster.quorum
    expect(appliedIndex).toBeGreaterThan(cluster.controller.image.index)
    expect(cluster.broker(2).join({ appliedIndex, appliedTerm }).frames[0]?.kind).toBe('registered')
  })

  test('by a controller that is behind because it was replaced', () => {
    const { cluster } = after([])
    cluster.quorum.confirms = false
    const broker = new FakeBroker(cluster, 2).join(after(['newer']).position)
    cluster.quorum.follow(101)
    cluster.time.pass(20)
    expect(broker.frames.map(({ kind }) => kind)).toEqual(['notLeader'])
  })
})

function failOver(cluster: Cluster): void {
  cluster.quorum.follow(null)
  cluster.quorum.lead()
  cluster.time.pass(20)
}

describe('when the entries are gone from the log', () => {
  function join(cluster: Cluster, id: number, position = {}): FakeBroker {
    const broker = cluster.broker(id)
    broker.open({ version: NEWEST_LEVEL })
    broker.register({ version: NEWEST_LEVEL, ...position })
    cluster.time.pass(20)
    return broker
  }

  const finalized = (): Cluster => Cluster.led([], { 'finalize.new.cluster': 'true' }).cluster

  /** Gives a broker the metadata of `source`, and registers it with `target` after a failover and many changes. */
  function register(source: Cluster, target: Cluster): unknown {
    const position = positionOf(join(source, 1), source)
    using _limits = overrideLimits({ metadataHistoryBytes: 1, metadataHistoryPartitionBytes: 1 })
    failOver(target)
    for (let id = 10; id < 20; id++) join(target, id)
    return join(target, 2, position).frames[0]
  }

  test('a broker beyond the end of its term is refused', () => {
    expect(register(finalized(), finalized())).toMatchObject(REFUSED)
  })

  test('a broker of a lost term is refused although the number of the term was used again', () => {
    const lost = finalized()
    // Both clusters have the same seed, so this one must draw other random numbers first.
    const broker = join(lost, 3)
    broker.heartbeat()
    broker.createTopic('lost', [[3]])
    failOver(lost)
    expect(register(lost, finalized())).toMatchObject(REFUSED)
  })

  test('a broker that is only behind is accepted', () => {
    const cluster = finalized()
    failOver(cluster)
    expect(register(cluster, cluster)).toMatchObject({ kind: 'registered' })
  })
})

test('a restored controller skips the producer IDs that it has forgotten, even if no broker remembers them', () => {
  const firstIdAt = (time: string): number => {
    const { cluster } = after([])
    vi.spyOn(cluster.time, 'wallMs').mockReturnValue(Date.parse(time))
    failOver(cluster)
    const broker = cluster.broker(2).join()
    broker.send({ kind: 'allocateProducerIds', requestId: 1, brokerEpoch: broker.epoch })
    cluster.time.pass(20)
    return broker.last('producerIds')?.first ?? -1
  }
  expect(firstIdAt('2027-03-01T10:01Z') - firstIdAt('2027-03-01T10:00Z')).toBe(60_000)
  expect(firstIdAt('2999-01-01')).toBe(0)
})
