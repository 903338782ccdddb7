import { describe, expect, test } from 'vitest'
import { Cluster } from './cluster.ts'
import type { FakeBroker } from './cluster.ts'

function pair(): { cluster: Cluster; one: FakeBroker; two: FakeBroker } {
  const { cluster, brokers } = Cluster.led([1, 2])
  const [one, two] = brokers as [FakeBroker, FakeBroker]
  one.createTopic('t', [[1, 2]])
  return { cluster, one, two }
}

const fenced = (cluster: Cluster, id: number): boolean | undefined => cluster.controller.image.brokers.get(id)?.fenced

describe('a broker whose connection breaks', () => {
  test('is fenced at once if its address refuses connections, and another replica leads', () => {
    const { cluster, one } = pair()
    cluster.dials.answers.set('b1:9000', 'refused')
    one.break()
    cluster.time.pass(5)
    expect(fenced(cluster, 1)).toBe(true)
    expect(cluster.partition('t')).toMatchObject({ leader: 2, leaderEpoch: 1, isr: [2] })
  })

  test('stays the leader if it connects again in time', () => {
    const { cluster, one } = pair()
    one.break()
    cluster.time.pass(250)
    one.join()
    cluster.time.pass(5000)
    one.heartbeat()
    expect(fenced(cluster, 1)).toBe(false)
    expect(cluster.partition('t').leader).toBe(1)
  })

  test('is probed again later, and fenced if its address refuses connections then', () => {
    const { cluster, one } = pair()
    one.break()
    cluster.time.pass(200)
    cluster.dials.answers.set('b1:9000', 'refused')
    expect(fenced(cluster, 1)).toBe(false)
    cluster.time.pass(110)
    expect(fenced(cluster, 1)).toBe(true)
  })

  test('is fenced within milliseconds if its process still accepted connections while it ended', () => {
    const { cluster, one } = pair()
    one.break()
    cluster.time.pass(25)
    cluster.dials.answers.set('b1:9000', 'refused')
    cluster.time.pass(10)
    expect(fenced(cluster, 1)).toBe(true)
  })

  test('is fenced at the end of its session even if its address answers probes', () => {
    const { cluster, one, two } = pair()
    one.break()
    for (let second = 0; second < 8; second++) {
      cluster.time.pass(1000)
      two.heartbeat()
    }
    expect(fenced(cluster, 1)).toBe(false)
    cluster.time.pass(1500)
    expect(fenced(cluster, 1)).toBe(true)
    expect(fenced(cluster, 2)).toBe(false)
  })

  test('is fenced within seconds if its address does not answer, because its machine is gone', () => {
    const { cluster, one, two } = pair()
    cluster.dials.answers.set('b1:9000', 'unknown')
    one.break()
    cluster.time.pass(2000)
    expect(fenced(cluster, 1)).toBe(false)
    cluster.time.pass(1500)
    two.heartbeat()
    expect(fenced(cluster, 1)).toBe(true)
    expect(fenced(cluster, 2)).toBe(false)
  })

  test('has the full time to reconnect after each connection, however brief', () => {
    const { cluster, one } = pair()
    cluster.dials.answers.set('b1:9000', 'unknown')
    one.break()
    cluster.time.pass(1700)
    one.join()
    one.break()
    cluster.time.pass(1700)
    expect(fenced(cluster, 1)).toBe(false)
    cluster.time.pass(1800)
    expect(fenced(cluster, 1)).toBe(true)
  })

  test('is not fenced while its address sometimes answers', () => {
    const { cluster, one, two } = pair()
    one.break()
    for (let halfSecond = 0; halfSecond < 16; halfSecond++) {
      cluster.dials.answers.set('b1:9000', halfSecond % 4 === 0 ? 'alive' : 'unknown')
      cluster.time.pass(500)
      two.heartbeat()
    }
    expect(fenced(cluster, 1)).toBe(false)
  })

  test('is not fenced by a refused probe after it has connected again', () => {
    const { cluster, one } = pair()
    cluster.dials.answers.set('b1:9000', 'refused')
    one.break()
    one.open()
    one.register()
    cluster.time.pass(50)
    expect(fenced(cluster, 1)).toBe(false)
  })
})

describe('a silent broker with an open connection', () => {
  test('is fenced at the end of its session, and its connection is closed', () => {
    const { cluster, one, two } = pair()
    for (let second = 0; second < 10; second++) {
      cluster.time.pass(1000)
      two.heartbeat()
    }
    expect(fenced(cluster, 1)).toBe(true)
    expect(one.closed).toContain('no message')
    expect(fenced(cluster, 2)).toBe(false)
  })

  test('can connect again as the same incarnation and is unfenced', () => {
    const { cluster, one, two } = pair()
    for (let second = 0; second < 10; second++) {
      cluster.time.pass(1000)
      two.heartbeat()
    }
    const { epoch } = one
    one.join()
    expect(one.epoch).toBe(epoch)
    expect(one.heartbeat()?.fenced).toBe(false)
    expect(cluster.partition('t')).toMatchObject({ leader: 2, leaderEpoch: 1 })
  })

  test('is not fenced because of a pause of the controller itself', () => {
    const { cluster, one } = pair()
    cluster.time.sleep(60_000)
    cluster.time.pass(100)
    one.heartbeat()
    cluster.time.pass(400)
    expect(fenced(cluster, 1)).toBe(false)
    expect(fenced(cluster, 2)).toBe(false)
  })

  test('is not fenced if its messages arrived while the controller was blocked', () => {
    const fencedAfter = (words: readonly number[]): number => {
      const { cluster, one } = pair()
      for (let ms = 1; ms < 12_000; ms++) {
        cluster.time.pass(1)
        if (words.includes(ms)) one.sendHeartbeat()
        if (fenced(cluster, 1) === true) return ms
      }
      return Number.POSITIVE_INFINITY
    }
    const usual = fencedAfter([])
    expect(usual).toBeLessThan(10_000)
    // The controller fences a broker 10 ms after its session expires. A heartbeat that arrives within those 10 ms must
    // still prevent the fencing.
    expect(fencedAfter([usual - 5])).toBe(Number.POSITIVE_INFINITY)
  })
})

test('the log says which broker a partition without a leader waits for, and when that ends', () => {
  const { cluster, one, two } = pair()
  one.createTopic('alone', [[1]])
  const linesAfter = (seconds: number, running: readonly FakeBroker[]): string[] => {
    for (let second = 0; second < seconds; second++) {
      cluster.time.pass(1000)
      for (const broker of running) broker.heartbeat()
    }
    const lines = cluster.log.lines.splice(0).filter(({ event }) => event.includes('for node'))
    return lines.map(({ level, event }) => `${level}: ${event}`)
  }
  cluster.dials.answers.set('b1:9000', 'refused')
  one.break()
  expect(linesAfter(11, [two])).toEqual(['error: partition alone-0 has no leader: it is waiting for node 1'])
  one.join()
  expect(linesAfter(6, [one, two])).toEqual(['info: partitions no longer wait for node 1'])
})

describe('a new controller', () => {
  const takenOver = (): { cluster: Cluster; one: FakeBroker; two: FakeBroker } => {
    const { cluster, one, two } = pair()
    cluster.quorum.follow(200)
    cluster.time.pass(50)
    expect(one.last('notLeader')).toEqual({ kind: 'notLeader', leaderId: 200, term: 2 })
    expect(one.closed).not.toBeNull()
    cluster.dials.asked.splice(0)
    return { cluster, one, two }
  }

  test('waits a second for brokers to connect before it probes them', () => {
    const { cluster, one, two } = takenOver()
    cluster.dials.answers.set('b1:9000', 'refused').set('b2:9000', 'refused')
    cluster.quorum.lead()
    cluster.time.pass(900)
    expect(cluster.dials.asked).toEqual([])
    two.join()
    cluster.time.pass(200)
    expect(fenced(cluster, 1)).toBe(true)
    expect(fenced(cluster, 2)).toBe(false)
    expect(one.epoch).toBeGreaterThan(0)
  })

  test.each([
    [5_000, true],
    [60_000, false],
  ])('that alternates with another one every %i ms adds up the silence of a frozen broker: %s', (awayMs, isFenced) => {
    const { cluster, two } = takenOver()
    for (let term = 0; term < 3; term++) {
      cluster.quorum.lead()
      cluster.time.pass(10)
      two.join()
      cluster.time.pass(4_000)
      cluster.quorum.follow(200)
      cluster.time.pass(awayMs)
    }
    expect([fenced(cluster, 1), fenced(cluster, 2)]).toEqual([isFenced, false])
  })

  test.each([
    [1_600, true],
    [600, false],
  ])('counts the election after a missed term of %i ms as silence: %s', (termMs, isFenced) => {
    const { cluster } = takenOver()
    cluster.quorum.lead()
    cluster.time.pass(termMs)
    cluster.quorum.follow(null)
    cluster.time.pass(10_000)
    cluster.quorum.lead()
    cluster.time.pass(900)
    expect(fenced(cluster, 1)).toBe(false)
    cluster.time.pass(700)
    expect(fenced(cluster, 1)).toBe(isFenced)
  })

  test('lets a broker connect that was absent for most of a session before another controller served it', () => {
    const { cluster, one } = takenOver()
    cluster.quorum.lead()
    cluster.time.pass(8_700)
    cluster.quorum.follow(200)
    cluster.time.pass(20_000)
    cluster.quorum.lead()
    cluster.time.pass(900)
    expect(fenced(cluster, 1)).toBe(false)
    one.join()
    cluster.time.pass(1_000)
    expect([fenced(cluster, 1), fenced(cluster, 2)]).toEqual([false, true])
  })

  test('probes the node of the previous controller at once', () => {
    const { cluster } = pair()
    cluster.quorum.follow(1)
    // Simulate the leaderless election period before this node wins.
    cluster.quorum.follow(null)
    cluster.dials.answers.set('b1:9000', 'refused').set('b2:9000', 'refused')
    cluster.dials.asked.splice(0)
    cluster.quorum.lead()
    cluster.time.pass(10)
    expect(cluster.dials.asked).toEqual(['b1:9000'])
    expect(fenced(cluster, 1)).toBe(true)
    expect(fenced(cluster, 2)).toBe(false)
    expect(cluster.partition('t').leader).toBe(2)
  })

  test('gives a silent broker a whole session from the start of the new controller', () => {
    const { cluster } = takenOver()
    cluster.quorum.lead()
    cluster.time.pass(8500)
    expect(fenced(cluster, 1)).toBe(false)
    cluster.time.pass(1000)
    expect(fenced(cluster, 1)).toBe(true)
  })

  test('keeps brokers unfenced that connect to it', () => {
    const { cluster, one, two } = takenOver()
    const { epoch } = one
    cluster.quorum.lead()
    one.join()
    two.join()
    expect(one.epoch).toBe(epoch)
    expect(one.last('registered')?.term).toBe(3)
    expect(one.heartbeat()?.fenced).toBe(false)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, leaderEpoch: 0 })
  })
})

describe('brokers are informed', () => {
  const lostBrokers = (broker: FakeBroker): (readonly number[])[] =>
    broker.all('records').flatMap(({ lost }) => (lost === null ? [] : [lost.brokers]))

  test('which other broker lost its connection, and when it is back', () => {
    const { cluster, one, two } = pair()
    one.break()
    cluster.time.pass(5)
    expect(lostBrokers(two)).toEqual([[1]])
    one.join()
    expect(lostBrokers(two)).toEqual([[1], []])
    expect(lostBrokers(one)).toEqual([[]])
  })

  test('when they register, which brokers are lost at that time', () => {
    const { cluster, one } = pair()
    one.break()
    const three = cluster.broker(3).join()
    expect(lostBrokers(three)).toEqual([[1]])
  })

  test('only by the metadata that a broker was fenced', () => {
    const { cluster, one, two } = pair()
    cluster.dials.answers.set('b1:9000', 'refused')
    one.break()
    cluster.time.pass(20)
    const three = cluster.broker(3).join()
    expect(lostBrokers(three)).toEqual([])
    expect(two.image.brokers.get(1)?.fenced).toBe(true)
    // Broker 2 got one list of lost brokers, when broker 1's connection broke. The fencing must not trigger another.
    expect(lostBrokers(two)).toEqual([[1]])
  })

  test('that a dead broker is still lost, as long as they may lack its fencing', () => {
    const { cluster, one, two } = pair()
    const three = cluster.broker(3).join()
    three.heartbeat()
    cluster.quorum.delayMs = null
    cluster.dials.answers.set('b1:9000', 'refused')
    one.break()
    cluster.time.pass(20)
    three.break()
    cluster.time.pass(5)
    expect(two.image.brokers.get(1)?.fenced).toBe(false)
    expect(lostBrokers(two)).toEqual([[1], [1, 3]])
  })

  test('when a broker is back that was fenced', () => {
    const { cluster, one, two } = pair()
    cluster.dials.answers.set('b1:9000', 'refused')
    one.break()
    cluster.time.pass(20)
    expect(fenced(cluster, 1)).toBe(true)
    one.join()
    expect(lostBrokers(two)).toEqual([[1], []])
  })
})
