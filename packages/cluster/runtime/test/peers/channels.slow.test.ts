import { once } from 'node:events'
import { connect } from 'node:net'
import type { Lane, Listener, PeerStream } from '@millrace/base'
import { expect, it, onTestFinished, vi } from 'vitest'
import { Channels } from '../../src/peers/channels.ts'
import { GrpcPeers } from '../../src/peers/grpc-peers.ts'

const ANY_PORT = { host: '127.0.0.1', port: 0 }
const HELLO = Uint8Array.of(1)
const IGNORE = { opened: () => {}, frame: () => {}, drained: () => {}, closed: () => {} }

async function listening() {
  const peers = new GrpcPeers()
  const accepted: PeerStream[] = []
  const listener = await new Promise<Listener>((resolve) =>
    peers.listen(
      ANY_PORT,
      (hello, _, stream) => {
        accepted.push(stream)
        return { hello, handler: IGNORE }
      },
      (_, bound) => resolve(bound),
    ),
  )
  onTestFinished(() => {
    for (const stream of accepted) stream.close('the test is over')
    listener.close(() => {})
  })
  const open = (lane: Lane): Promise<string> =>
    new Promise((closed) => {
      peers.open(listener.address, lane, HELLO, { ...IGNORE, opened: () => closed('open'), closed })
    })
  return { peers, listener, accepted, open }
}

it('only bulk streams share a channel, up to the limit of the peer, and not after a failure', () => {
  const channels = new Channels(null)
  const count = (lane: Lane, length: number): number => {
    const leases = Array.from({ length }, () => channels.lease(ANY_PORT, lane))
    for (const lease of leases) lease.release()
    return new Set(leases.map(({ client }) => client)).size
  }
  expect([count('control', 3), count('replication', 3), count('bulk', 33)]).toEqual([3, 3, 3])
  const first = channels.lease(ANY_PORT, 'bulk')
  first.setStreamLimit(100)
  expect(count('bulk', 99)).toBe(1)
  first.retire()
  const second = channels.lease(ANY_PORT, 'bulk')
  expect(second.client).not.toBe(first.client)
  for (const lease of [first, second]) lease.release()
})

it('a node states how many bulk streams may share a connection', async () => {
  const lease = vi.spyOn(Channels.prototype, 'lease')
  onTestFinished(() => lease.mockRestore())
  const { open } = await listening()
  await open('bulk')
  await Promise.all(Array.from({ length: 100 }, () => open('bulk')))
  expect(new Set(lease.mock.results.map(({ value }) => value.client)).size).toBe(1)
})

it('the streams that a peer closes make room on a connection that stays open', async () => {
  const { accepted, open } = await listening()
  await open('bulk')
  for (let round = 0; round < 15; round++) {
    expect(new Set(await Promise.all(Array.from({ length: 100 }, () => open('bulk'))))).toEqual(new Set(['open']))
    for (const stream of accepted.splice(1)) stream.close('done')
  }
  expect(accepted[0]?.send(HELLO)).toBe(true)
})

it('a closed listener accepts no stream on a connection that is still open', async () => {
  const { listener, open } = await listening()
  await open('bulk')
  listener.close(() => {})
  expect(await open('bulk')).toBe('broken')
})

it('only the last connections of a crowded port are reserved', async () => {
  const { listener, accepted, open } = await listening()
  await open('bulk')
  for (let count = 1; count < 1536; count++) {
    const socket = connect(listener.address)
    onTestFinished(() => void socket.destroy())
    await once(socket, 'connect')
  }
  expect([await open('bulk'), await open('control')]).toEqual(['open', 'open'])
  expect(accepted.map(({ usesReserve }) => usesReserve)).toEqual([false, false, true])
})

it('streams that are cancelled, or closed in the middle of a frame, do not harm their connection', async () => {
  const { peers, listener, accepted, open } = await listening()
  await open('bulk')
  const frame = new Uint8Array(200_000)
  const use = (isCancelled: boolean): Promise<string> =>
    new Promise((closed) => {
      const opened = (): void => {
        stream.send(frame)
        for (const other of accepted.splice(1)) other.close('done')
      }
      const stream: PeerStream = peers.open(listener.address, 'bulk', HELLO, { ...IGNORE, opened, closed })
      if (isCancelled) setImmediate(() => stream.close('not needed'))
    })
  for (let round = 0; round < 36; round++)
    expect(await Promise.all(Array.from({ length: 50 }, () => use(round >= 6)))).not.toContain('broken')
  expect(await open('bulk')).toBe('open')
  expect(accepted[0]?.send(HELLO)).toBe(true)
})
