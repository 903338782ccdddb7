import { testWorld } from '@millrace/sim-world'
import { describe, expect, it } from 'vitest'
import { gateStreams } from '../src/gated-streams.ts'

const ADDRESS = { host: 'node', port: 9092 }

function start() {
  const world = testWorld()
  const gate = gateStreams(world)
  const received: string[] = []
  const handler = {
    opened: () => undefined,
    data: (chunk: Uint8Array) => void received.push(Buffer.from(chunk).toString()),
    drained: () => undefined,
    closed: () => void received.push('closed'),
  }
  world.time.turn(() =>
    gate.streams.listen(
      ADDRESS,
      () => handler,
      () => undefined,
    ),
  )
  return { ...world, gate, received }
}

describe('a connection to a broker that is starting', () => {
  it('waits until the broker has joined its cluster', () => {
    const { streams, gate, received, time } = start()
    const client = streams.open()
    client.send(Buffer.from('request'))
    time.pass(900)
    expect(received).toEqual([])
    gate.open()
    client.deliver()
    expect(received).toEqual(['request'])
    time.pass(10_000)
    expect(client.closedByServer).toBe(false)
    expect(time.pendingTimers).toBe(0)
  })

  it('is closed after a second, so that the client goes to another broker', () => {
    const { streams, time } = start()
    const client = streams.open()
    time.pass(999)
    expect(client.closedByServer).toBe(false)
    time.pass(1)
    expect(client.closedByServer).toBe(true)
  })

  it('needs no timer any more when the client has closed it', () => {
    const { streams, time, received } = start()
    streams.open().hangUp()
    expect(received).toEqual(['closed'])
    expect(time.pendingTimers).toBe(0)
  })
})
