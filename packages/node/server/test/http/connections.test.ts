import type { ByteStream } from '@millrace/base'
import { memoryWorld } from '@millrace/runtime'
import { expect, test } from 'vitest'
import { HttpConnections } from '../../src/http/connections.ts'
import { StreamSocket } from '../../src/http/stream-socket.ts'

function socket(): StreamSocket {
  const ignore = (): void => {}
  const stream: ByteStream = { remote: 'a:1', write: () => true, pause: ignore, resume: ignore, close: ignore }
  return new StreamSocket(stream)
}

test('a new connection always gets a slot, even if all others are waiting for responses', () => {
  const connections = new HttpConnections(memoryWorld({ name: 'n1' }), { connections: 3, answers: Infinity })
  const all = Array.from({ length: 5 }, socket)
  const [first, second, third, fourth, fifth] = all as [
    StreamSocket,
    StreamSocket,
    StreamSocket,
    StreamSocket,
    StreamSocket,
  ]
  const closed = (): number[] => all.flatMap(({ destroyed }, at) => (destroyed ? [at + 1] : []))
  for (const client of [first, second, third]) connections.add(client)
  for (const client of [first, third]) connections.begin(client, false)
  connections.add(fourth)
  expect(closed()).toStrictEqual([2])
  connections.begin(fourth, false)
  connections.add(fifth)
  expect(closed()).toStrictEqual([1, 2])
  connections.closeAll()
  expect(closed()).toStrictEqual([1, 2, 3, 4, 5])
})
