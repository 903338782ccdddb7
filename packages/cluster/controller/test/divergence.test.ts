import { ErrorCode } from '@millrace/base'
import { createImage } from '@millrace/metadata'
import { describe, expect, test } from 'vitest'
import { MetadataLoader } from '../../broker/src/controller-link/metadata-loader.ts'
import { Cluster, FakeBroker } from './cluster.ts'

/** Returns the metadata position that a real broker would report after receiving this fake broker's frames. */
function positionOf(broker: FakeBroker, { log, time }: Cluster): MetadataLoader['position'] {
  const feed = new MetadataLoader(
    createImage(),
    { log, timers: time },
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
