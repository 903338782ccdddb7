import { describe, expect, test } from 'vitest'
import { BrokerFailures } from '../../src/controller-link/broker-failures.ts'
import { MetadataDelta } from '../../src/controller-link/metadata-delta.ts'
import { FakeImage } from '../../../kafka-api/test/fake-image.ts'
import { VirtualTime } from '@millrace/sim-world'

class Member {
  readonly clock = new VirtualTime()
  readonly image = new FakeImage()
  readonly brokerId = 1
  connected = true
  readonly failures = new BrokerFailures(this)
  decisions = 0

  constructor() {
    for (const id of [1, 2, 3]) this.image.addBroker(id)
    this.changed([1, 2, 3])
    this.failures.watch(() => this.decisions++)
  }

  changed(brokers: readonly number[]): void {
    const changes = new MetadataDelta()
    for (const id of brokers) changes.brokers.add(id)
    this.failures.imageChanged(changes)
  }

  fence(id: number): void {
    this.image.addBroker(id, { fenced: true })
    this.changed([id])
  }
}

describe('a broker whose connection broke', () => {
  test('is suspected until it is fenced', () => {
    const member = new Member()
    member.failures.connectionLost(2)
    expect(member.failures.liveness(2)).toBe('suspect')
    expect(member.failures.liveness(3)).toBe('alive')
    member.changed([3])
    expect(member.decisions).toBe(0)
    member.fence(2)
    expect(member.failures.liveness(2)).toBe('alive')
    expect(member.decisions).toBe(1)
  })

  test('is not suspected any more when a connection is open again', () => {
    const member = new Member()
    member.failures.connectionLost(2)
    member.failures.connectionOpened(2)
    expect(member.failures.liveness(2)).toBe('alive')
    expect(member.decisions).toBe(1)
  })

  test('is alive after a second if the controller is still connected to it', () => {
    const member = new Member()
    member.failures.connectionLost(2)
    member.clock.pass(999)
    expect(member.failures.liveness(2)).toBe('suspect')
    expect(member.failures.electionWaitUs(2)).toBe(1000)
    member.clock.pass(1)
    expect(member.failures.liveness(2)).toBe('alive')
  })

  test('is suspected again after an earlier failure that nobody asked about', () => {
    const member = new Member()
    member.failures.connectionLost(2)
    member.clock.pass(10_000)
    member.failures.connectionLost(2)
    expect(member.failures.liveness(2)).toBe('suspect')
  })

  test('is lost after a second if the controller is not connected to it either', () => {
    const member = new Member()
    member.failures.connectionLost(2)
    member.failures.controllerLost([2])
    // The one-second wait counts from the first broken connection. Another break does not restart it.
    member.clock.pass(900)
    member.failures.connectionLost(2)
    member.failures.connectionOpened(2)
    expect(member.failures.liveness(2)).toBe('suspect')
    member.clock.pass(60_000)
    expect(member.failures.liveness(2)).toBe('lost')
    expect(member.decisions).toBe(0)
    member.failures.controllerLost([])
    expect(member.failures.liveness(2)).toBe('alive')
    expect(member.decisions).toBe(1)
  })

  test('is lost for only five seconds if there is no controller, because this broker may be the one cut off', () => {
    const member = new Member()
    member.connected = false
    member.failures.connectionLost(2)
    member.clock.pass(4_999)
    expect(member.failures.liveness(2)).toBe('lost')
    member.clock.pass(1)
    expect(member.failures.liveness(2)).toBe('alive')
  })

  test('is not suspected if it was fenced before, or is this broker', () => {
    const member = new Member()
    member.fence(2)
    member.failures.connectionLost(1)
    member.failures.connectionLost(2)
    member.failures.connectionLost(99)
    expect([1, 2, 99].map((id) => member.failures.liveness(id))).toEqual(['alive', 'alive', 'alive'])
  })
})

test('a broker that the current controller has lost is suspected, one that a former controller lost is not', () => {
  const member = new Member()
  member.failures.controllerLost([3])
  expect(member.failures.liveness(3)).toBe('suspect')
  member.failures.controllerChanged()
  member.clock.pass(1_000)
  expect(member.failures.liveness(3)).toBe('alive')
})

test('brokers count as recently fenced for three seconds, unless they are back', () => {
  const member = new Member()
  member.fence(2)
  member.clock.pass(1_000)
  member.fence(3)
  expect(member.failures.recentlyFenced()).toEqual([2, 3])
  member.clock.pass(2_000)
  expect(member.failures.recentlyFenced()).toEqual([3])
  member.image.addBroker(3)
  member.changed([3])
  expect(member.failures.recentlyFenced()).toEqual([])
})

test('a broker that was fenced before this one started does not count as recently fenced', () => {
  const member = new Member()
  member.image.addBroker(4, { fenced: true })
  member.changed([4])
  expect(member.failures.recentlyFenced()).toEqual([])
})
