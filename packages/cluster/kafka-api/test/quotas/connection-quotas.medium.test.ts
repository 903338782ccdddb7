import { testWorld } from '@millrace/sim-world'
import { describe, expect, it } from 'vitest'
import { ConnectionQuotas } from '../../src/quotas/connection-quotas.ts'
import { FakeBroker } from '../fake-broker.ts'
import { harness } from '../harness.ts'

const ADDRESS = { host: '127.0.0.1', port: 9092 }

function quotas(properties: Readonly<Record<string, string>>) {
  const world = testWorld()
  const listeners = ['CLIENTS', 'TOOLS'].map((name) => ({
    name,
    bind: ADDRESS,
    advertised: ADDRESS,
    securityProtocol: 'PLAINTEXT' as const,
  }))
  const broker = new FakeBroker(world, properties, { listeners })
  const created = new ConnectionQuotas(broker)
  /** Connects from each address in turn, and returns whether each connection was admitted. */
  const admitted = (listener: string, ...hosts: readonly string[]): boolean[] =>
    hosts.map((host) => 'waitMs' in created.admit(listener, host))
  return { world, broker, quotas: created, admitted }
}

describe('the connections of a node', () => {
  it('have a limit for each listener by default, and one address cannot take them all', () => {
    const { quotas: all, admitted } = quotas({})
    const from = (host: string): string[] => Array.from({ length: 10_000 }, () => host)
    expect(admitted('CLIENTS', ...from('a'))).not.toContain(false)
    expect(admitted('CLIENTS', 'a', 'b')).toEqual([false, true])
    expect(admitted('TOOLS', 'a')).toEqual([true])
    admitted('CLIENTS', ...from('b'))
    expect(admitted('CLIENTS', 'c')).toEqual([false])
    expect(all.admit('CLIENTS', 'c')).toMatchObject({
      refusal: 'there are 20000 connections, and listener.name.clients.max.connections is reached',
    })
  })

  it('have no default limit where one is set, for the node or the listener', () => {
    const many = Array.from({ length: 10_001 }, () => 'a')
    const ofNode = quotas({ 'max.connections.per.ip': '30000', 'max.connections': '30000' })
    expect(ofNode.admitted('CLIENTS', ...many)).not.toContain(false)
    const without = quotas({ 'max.connections.per.ip': '2147483647' })
    expect(without.admitted('CLIENTS', ...many)).not.toContain(false)
    const ofListener = quotas({ 'listener.name.clients.max.connections.per.ip': '30000' })
    expect(ofListener.admitted('CLIENTS', ...many)).not.toContain(false)
  })

  it('are limited by number, and a closed one makes room', () => {
    const { quotas: all, admitted } = quotas({ 'max.connections': '2' })
    expect(admitted('CLIENTS', 'a', 'b', 'c')).toEqual([true, true, false])
    expect(admitted('TOOLS', 'c')).toEqual([false])
    all.closed('CLIENTS', 'a')
    expect(admitted('TOOLS', 'c', 'd')).toEqual([true, false])
    expect([...all.refused]).toEqual([['max.connections', 3]])
    expect(all.admit('CLIENTS', 'x')).toMatchObject({
      refusal: 'there are 2 connections, and max.connections is reached',
    })
  })

  it('can always use the listener for tools', () => {
    const { admitted } = quotas({ 'max.connections': '1', 'inter.broker.listener.name': 'tools' })
    expect(admitted('CLIENTS', 'a', 'b')).toEqual([true, false])
    expect(admitted('TOOLS', 'a', 'b')).toEqual([true, true])
  })

  it('are limited by address, with exceptions', () => {
    const { admitted } = quotas({
      'max.connections.per.ip': '1',
      'max.connections.per.ip.overrides': '10.0.0.2:2,[fe80:0:0:0:0:0:0:1]:0,localhost:3',
    })
    expect(admitted('CLIENTS', '10.0.0.1', '10.0.0.1', '10.0.0.2', '10.0.0.2', '10.0.0.2')).toEqual([
      true,
      false,
      true,
      true,
      false,
    ])
    expect(admitted('TOOLS', 'fe80::1', '127.0.0.1', '127.0.0.1')).toEqual([false, true, true])
  })

  it('have separate limits for each listener', () => {
    const { admitted } = quotas({
      'listener.name.clients.max.connections': '2',
      'listener.name.tools.max.connections.per.ip': '1',
    })
    expect(admitted('CLIENTS', 'a', 'a', 'a')).toEqual([true, true, false])
    expect(admitted('TOOLS', 'a', 'a', 'b')).toEqual([true, false, true])
  })

  it('wait for their turn when they come too fast, and are refused when that would take long', () => {
    const { world, quotas: all } = quotas({ 'max.connection.creation.rate': '10' })
    const waits = Array.from({ length: 130 }, () => all.admit('CLIENTS', 'a'))
    const delays = waits.flatMap((admission) => ('waitMs' in admission ? [admission.waitMs] : []))
    // A hundred connections in ten seconds are admitted at once, and ten more wait for up to a second.
    expect(delays.filter((ms) => ms === 0)).toHaveLength(100)
    expect(delays).toHaveLength(110)
    expect(delays.at(-1)).toBe(1000)
    world.time.pass(12_000)
    expect(all.admit('CLIENTS', 'a')).toMatchObject({ waitMs: 0 })
  })

  it('of one address are limited by its quota', () => {
    const { broker, admitted } = quotas({})
    broker.image.limit({ ip: null }, { connection_creation_rate: 1 })
    broker.image.limit({ ip: '10.0.0.1' }, { connection_creation_rate: 2 })
    broker.image.limit({ ip: '0:0:0:0:0:0:0:1' }, { connection_creation_rate: 3 })
    const many = (host: string) => admitted('CLIENTS', ...Array.from({ length: 50 }, () => host))
    expect(many('10.0.0.1').filter(Boolean)).toHaveLength(22)
    expect(many('10.0.0.2').filter(Boolean)).toHaveLength(11)
    expect(many('::1').filter(Boolean)).toHaveLength(33)
  })
})

it('a refused connection is closed, with the reason in the log', () => {
  const { world, connect } = harness({ properties: { 'max.connections.per.ip': '1' } })
  const first = connect()
  const second = connect()
  world.time.turn()
  expect([first.end.closedByServer, second.end.closedByServer]).toEqual([false, true])
  expect(JSON.stringify(world.log.lines)).toContain('max.connections.per.ip is reached')
  first.end.hangUp()
  const third = connect()
  world.time.turn()
  expect(third.end.closedByServer).toBe(false)
})
