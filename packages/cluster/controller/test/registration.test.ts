import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { Cluster, FakeBroker, uuidOf } from './cluster.ts'

describe('a controller that is not active', () => {
  test('sends the leader that it knows and closes the connection', () => {
    const cluster = new Cluster()
    cluster.quorum.follow(7)
    const broker = cluster.broker(1)
    expect(broker.open()).toBeNull()
    cluster.time.pass(10)
    expect(broker.frames).toEqual([{ kind: 'notLeader', leaderId: 7, term: 1 }])
    expect(broker.closed).not.toBeNull()
  })

  test('sends -1 if it knows no leader', () => {
    const cluster = new Cluster()
    const broker = cluster.broker(1)
    broker.open()
    cluster.time.pass(10)
    expect(broker.frames).toEqual([{ kind: 'notLeader', leaderId: -1, term: 0 }])
  })
})

describe('a controller that no majority confirms', () => {
  test('answers neither a heartbeat nor the registration of a broker that it knows', () => {
    const { cluster, brokers } = Cluster.led([1])
    const [broker] = brokers as [FakeBroker]
    cluster.quorum.confirms = false
    broker.frames.length = 0
    broker.heartbeat()
    broker.open()
    broker.register()
    cluster.time.pass(100)
    expect(broker.frames).toEqual([])
    cluster.quorum.follow(7)
    cluster.time.pass(10)
    expect(broker.frames.at(-1)).toMatchObject({ kind: 'notLeader', leaderId: 7 })
  })
})

describe('a connection', () => {
  test('is refused from another cluster, but not from a node without a cluster id', () => {
    const { cluster } = Cluster.led()
    expect(cluster.broker(1).open({ clusterId: 'another' })).toContain('the-cluster')
    expect(cluster.broker(1).open({ clusterId: '' })).toBeNull()
  })

  test('is refused for replication', () => {
    const { cluster } = Cluster.led()
    expect(cluster.broker(1).open({ purpose: 'replication' })).toContain('replication')
  })

  test('is closed after an invalid message and after one before the registration', () => {
    const { cluster } = Cluster.led()
    const garbled = cluster.broker(1)
    garbled.open()
    garbled.raw(new Uint8Array([255, 255, 255, 1, 2, 3]))
    cluster.time.pass(5)
    expect(garbled.closed).toContain('cannot decode')
    const early = cluster.broker(2)
    early.open()
    early.heartbeat()
    expect(early.closed).toContain('before its registration')
  })

  test('is closed after a second registration and after one for another broker', () => {
    const { cluster, brokers } = Cluster.led([1])
    brokers[0]?.register()
    cluster.time.pass(5)
    expect(brokers[0]?.closed).toContain('registered twice')
    const impostor = cluster.broker(2)
    impostor.open()
    impostor.register({ brokerId: 3 })
    cluster.time.pass(5)
    expect(impostor.closed).toContain('another id')
  })
})

describe('a registration', () => {
  test('returns the index of its entry as the broker epoch when it is committed', () => {
    const { cluster } = Cluster.led()
    cluster.quorum.delayMs = null
    const broker = cluster.broker(1).join()
    expect(broker.frames).toEqual([])
    cluster.quorum.commit()
    cluster.time.pass(5)
    expect(broker.frames[0]).toEqual({
      kind: 'registered',
      brokerEpoch: cluster.quorum.index,
      clusterId: 'the-cluster',
      term: 1,
    })
  })

  test('has its own entry, also after other decisions in the same turn', () => {
    const { cluster, brokers } = Cluster.led([1])
    const before = cluster.quorum.index
    const [first] = brokers as [FakeBroker]
    const second = cluster.broker(2)
    second.open()
    cluster.time.turn(() => {
      first.createTopic('early', [[1]])
      second.register()
      first.createTopic('late', [[1]])
    })
    cluster.time.pass(20)
    expect(cluster.quorum.index).toBe(before + 3)
    expect(second.epoch).toBe(before + 2)
    expect(cluster.controller.image.topics.size).toBe(2)
  })

  test('is followed by the metadata, which includes it', () => {
    const { cluster } = Cluster.led()
    const broker = cluster.broker(1).join()
    expect(broker.frames.map(({ kind }) => kind)).toEqual(['registered', 'snapshot'])
    expect(broker.image.brokers.get(1)).toMatchObject({ epoch: broker.epoch, fenced: true })
    expect(broker.image.clusterId).toBe('the-cluster')
  })

  test('lets the broker be unfenced only when it has applied the registration', () => {
    const { cluster } = Cluster.led()
    const broker = cluster.broker(1).join()
    expect(broker.heartbeat({ appliedIndex: broker.epoch - 1 })).toMatchObject({ fenced: true, error: 0 })
    expect(broker.heartbeat()).toMatchObject({ fenced: false, error: 0, committedIndex: cluster.quorum.index })
    expect(broker.image.brokers.get(1)?.fenced).toBe(false)
  })

  test('is refused with the reason if it is invalid', () => {
    const { cluster } = Cluster.led()
    const broker = cluster.broker(1).join({ directories: [] })
    expect(broker.frames).toMatchObject([
      { kind: 'registrationRefused', error: ErrorCode.INVALID_REGISTRATION, retriable: false },
    ])
    expect(broker.closed).not.toBeNull()
  })

  test('of a second process with the same id is refused as retriable while the first one is alive', () => {
    const { cluster, brokers } = Cluster.led([1])
    const second = cluster.broker(1)
    second.port = 9999
    second.join()
    expect(second.frames).toMatchObject([
      { kind: 'registrationRefused', error: ErrorCode.DUPLICATE_BROKER_REGISTRATION, retriable: true },
    ])
    expect(brokers[0]?.heartbeat()).toMatchObject({ fenced: false, error: 0 })
  })

  test('of a second process is refused even before the first registration is committed', () => {
    const { cluster } = Cluster.led()
    cluster.quorum.delayMs = null
    cluster.broker(1).join()
    const second = cluster.broker(1).join()
    cluster.quorum.commit()
    cluster.time.pass(5)
    expect(second.frames).toMatchObject([{ error: ErrorCode.DUPLICATE_BROKER_REGISTRATION }])
  })

  test('of the same incarnation on a new connection keeps its epoch and leaderships', () => {
    const { cluster, brokers } = Cluster.led([1])
    const [broker] = brokers as [FakeBroker]
    const { epoch } = broker
    const { index } = cluster.quorum
    broker.break()
    broker.join()
    expect(broker.epoch).toBe(epoch)
    expect(cluster.quorum.index).toBe(index)
    expect(broker.heartbeat()?.fenced).toBe(false)
  })

  test('on a new connection closes an older one that is still open', () => {
    const { cluster, brokers } = Cluster.led([1])
    const [broker] = brokers as [FakeBroker]
    const twin = new FakeBroker(cluster, 1, broker.incarnationId).join()
    expect(broker.closed).toContain('newer')
    expect(twin.epoch).toBe(broker.epoch)
    cluster.time.pass(400)
    expect(cluster.controller.image.brokers.get(1)?.fenced).toBe(false)
  })

  test('after a restart at the same address is accepted at once', () => {
    const { cluster, brokers } = Cluster.led([1])
    brokers[0]?.break()
    const restarted = cluster.broker(1).join()
    expect(restarted.epoch).toBeGreaterThan(brokers[0]?.epoch as number)
    expect(restarted.heartbeat()?.fenced).toBe(false)
  })

  test('after a restart at another address waits until the old incarnation is known to be dead', () => {
    const { cluster, brokers } = Cluster.led([1])
    brokers[0]?.break()
    const moved = cluster.broker(1)
    moved.port = 9999
    moved.join()
    expect(moved.last('registrationRefused')?.error).toBe(ErrorCode.DUPLICATE_BROKER_REGISTRATION)
    cluster.dials.answers.set('b1:9000', 'refused')
    cluster.time.pass(600)
    moved.join()
    expect(moved.last('registered')?.brokerEpoch).toBe(moved.epoch)
  })
})

describe('a heartbeat', () => {
  test('with another epoch is refused as stale', () => {
    const { brokers } = Cluster.led([1])
    expect(brokers[0]?.heartbeat({ brokerEpoch: 1 })).toMatchObject({ error: ErrorCode.STALE_BROKER_EPOCH })
  })

  test('fences and unfences the broker on request', () => {
    const { brokers } = Cluster.led([1])
    expect(brokers[0]?.heartbeat({ wantFence: true })?.fenced).toBe(true)
    expect(brokers[0]?.heartbeat()?.fenced).toBe(false)
  })

  test('removes the replicas of an offline directory from the ISR', () => {
    const { cluster, brokers } = Cluster.led([1, 2])
    brokers[0]?.createTopic('t', [[1, 2]])
    brokers[0]?.heartbeat({ offlineDirectories: [uuidOf(1001)] })
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2] })
  })
})

describe('a controlled shutdown of a broker', () => {
  test('ends when its leaderships have moved and the others were sent that entry', () => {
    const { cluster, brokers } = Cluster.led([1, 2])
    const [leaving, staying] = brokers as [FakeBroker, FakeBroker]
    leaving.createTopic('t', [[1, 2]])
    staying.stalled = true
    // Fill the other broker's connection, so that no more metadata can be sent to it.
    for (let i = 0; i < 40; i++) leaving.createTopic(`fill${i}`, [[1], ...Array.from({ length: 120 }, () => [2])])
    expect(leaving.heartbeat({ wantShutdown: true })).toMatchObject({ mayShutDown: false, fenced: false })
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2] })
    staying.flow()
    cluster.time.pass(30)
    staying.flow()
    leaving.heartbeat({ wantShutdown: true })
    expect(leaving.last('heartbeatReply')).toMatchObject({ mayShutDown: true, fenced: true })
    expect(cluster.controller.image.brokers.get(1)).toMatchObject({ fenced: true, shuttingDown: true })
  })

  test('ends at once if the broker is alone or was fenced', () => {
    const { brokers } = Cluster.led([1])
    expect(brokers[0]?.heartbeat({ wantShutdown: true })?.mayShutDown).toBe(true)
    const { cluster } = Cluster.led()
    expect(cluster.broker(1).join().heartbeat({ wantShutdown: true, appliedIndex: 0 })?.mayShutDown).toBe(true)
  })

  test('counts as clean after the restart, also in page-cache mode', () => {
    const { cluster, brokers } = Cluster.led([])
    const broker = cluster.broker(1).join({ flushMode: 'pagecache' })
    broker.heartbeat()
    broker.createTopic('t', [[1]])
    broker.heartbeat({ wantShutdown: true })
    broker.break()
    const back = cluster.broker(1)
    back.join({ flushMode: 'pagecache', previousBrokerEpoch: broker.epoch }).heartbeat()
    expect(cluster.partition('t')).toMatchObject({ leader: 1, leaderRecovery: 'recovered', leaderEpoch: 2 })
    expect(brokers).toEqual([])
  })
})
