import type { Accepted, PeerStream } from '@millrace/base'
import { DirectNetwork, memoryWorld, MemoryLogger } from '@millrace/runtime'
import { WriteTxnMarkersApi, type WriteTxnMarkersResponse } from '@millrace/protocol'
import { BrokerRequest, Hello } from '@millrace/rpc'
import { encodeToBytes } from '@millrace/codec'
import { testWorld } from '@millrace/sim-world'
import { expect, it } from 'vitest'
import type { Membership } from '../../../src/controller-link/membership.ts'
import { BrokerRequests } from '../../../src/coordinators/runtime/broker-requests.ts'
import { helloOf } from '../../../../rpc/test/hello-of.ts'

it('a request fails if the other broker sends a response that cannot be decoded', async () => {
  const network = new DirectNetwork()
  const log = new MemoryLogger()
  const nothing = (): void => {}
  const hello = helloOf({ purpose: 'replication', clusterId: 'c', brokerEpoch: 1 })
  network.peers('b2').listen(
    { host: 'b2', port: 1 },
    (_hello, _lane, stream) => ({
      hello: Hello.encode(hello),
      handler: {
        opened: nothing,
        frame: () => void stream.send(Uint8Array.of(255, 1, 2)),
        drained: nothing,
        closed: nothing,
      },
    }),
    nothing,
  )
  const endpoints = [{ name: 'PEER', host: 'b2', port: 1, securityProtocol: 'PLAINTEXT' }]
  const image = { brokers: new Map([[2, { epoch: 1, endpoints }]]) }
  const membership = { image, replicationHello: () => hello } as unknown as Membership
  const requests = new BrokerRequests(memoryWorld({ name: 'b1', network, log }), membership, 1)
  const answer = await new Promise<WriteTxnMarkersResponse | null>((resolve) =>
    requests.send(2, WriteTxnMarkersApi, { markers: [] }, resolve),
  )
  expect(answer).toBeNull()
  expect(log.lines.map(({ event }) => event)).toEqual([
    'cannot decode a response of another broker: closing the connection',
  ])
})

it('a request to this broker itself fails after ten seconds, too, and a later response is ignored', () => {
  const world = testWorld()
  const requests = new BrokerRequests(world, {} as Membership, 1)
  const responses: ((response: WriteTxnMarkersResponse) => void)[] = []
  requests.serve(WriteTxnMarkersApi, (_request, respond) => void responses.push(respond))
  const answers: unknown[] = []
  for (const _ of ['answered', 'not answered'])
    requests.send(1, WriteTxnMarkersApi, { markers: [] }, (answer) => void answers.push(answer))
  world.time.pass(1)
  responses[0]?.({ markers: [] })
  world.time.pass(9_990)
  expect(answers).toEqual([{ markers: [] }])
  world.time.pass(20)
  responses[1]?.({ markers: [] })
  expect(answers).toEqual([{ markers: [] }, null])
})

it('a request is not served after a later one of the same process, which took another route', () => {
  const hello = helloOf({ purpose: 'requests', clusterId: 'c', nodeId: 2 })
  const requests = new BrokerRequests(testWorld(), { replicationHello: () => hello } as Membership, 1)
  let served = 0
  requests.serve(WriteTxnMarkersApi, () => void served++)
  const [apiKey, apiVersion] = [WriteTxnMarkersApi.key, WriteTxnMarkersApi.versions[1]]
  const body = encodeToBytes(WriteTxnMarkersApi.request, apiVersion, { markers: [] })
  const servedAfter = (incarnationId: string, requestId: number): number => {
    const stream = { send: () => true } as unknown as PeerStream
    const { handler } = requests.accept({ ...hello, incarnationId }, stream) as Accepted
    handler.frame(BrokerRequest.encode({ requestId, apiKey, apiVersion, body, topics: [] }))
    return served
  }
  expect([servedAfter('first', 8), servedAfter('first', 7), servedAfter('second', 1)]).toEqual([1, 1, 2])
})
