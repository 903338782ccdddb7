import { CLIENT_SOFTWARE, ErrorCode, VERSION } from '@millrace/base'
import { ApiVersionsApi, decodeResponse, encodeRequest } from '@millrace/protocol'
import { testWorld } from '@millrace/sim-world'
import { describe, expect, it } from 'vitest'
import { gateStreams } from '../src/gated-streams.ts'

const ADDRESS = { host: 'node', port: 9092 }

function start({ lacksController = true } = {}) {
  const world = testWorld()
  const gate = gateStreams(world, () => lacksController)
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
    time.pass(1_099)
    expect(client.closedByServer).toBe(false)
    time.pass(1)
    expect(client.closedByServer).toBe(true)
  })

  /** Returns the error codes with which a broker that does not start answers an ApiVersions request. */
  function refusals(clientSoftwareName: string, clientSoftwareVersion: string, lacksController = true): number[] {
    const { streams, time, received, gate } = start({ lacksController })
    const client = streams.open()
    client.send(Buffer.concat(encodeRequest(ApiVersionsApi, 3, 7, 'c', { clientSoftwareName, clientSoftwareVersion })))
    time.pass(1_000)
    // The broker must not get a connection that has already been refused.
    gate.open()
    time.turn(() => client.deliver())
    expect([client.closedByServer, received]).toEqual([true, []])
    return client.takeFrames().map((frame) => decodeResponse(ApiVersionsApi, 3, frame).value.errorCode)
  }

  it("is told why it is closed, if it is from Millrace's client", () => {
    expect(refusals(CLIENT_SOFTWARE, VERSION)).toEqual([ErrorCode.NOT_CONTROLLER])
    expect(refusals(CLIENT_SOFTWARE, '0.10.0', false)).toEqual([ErrorCode.BROKER_NOT_AVAILABLE])
  })

  it('gets no error if its client would not try another broker after one', () => {
    expect(refusals('librdkafka', '2.8.0')).toEqual([])
    expect(refusals(CLIENT_SOFTWARE, '0.4.0')).toEqual([])
  })

  it.each(['', 'GET / HTTP/1.1', '\0\0\0\u0020\0\u0012\0\u0003'])('is closed without a response to %j', (text) => {
    const { streams, time } = start()
    const client = streams.open()
    time.pass(1_000)
    client.send(Buffer.from(text))
    expect([client.closedByServer, client.receivedBytes]).toEqual([true, 0])
  })

  it('needs no timer any more when the client has closed it', () => {
    const { streams, time, received } = start()
    streams.open().hangUp()
    expect(received).toEqual(['closed'])
    expect(time.pendingTimers).toBe(0)
  })
})
