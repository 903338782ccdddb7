import { ErrorCode } from '@millrace/base'
import type { TopicImage } from '@millrace/metadata'
import { CreatePartitionsApi, UnregisterBrokerApi } from '@millrace/protocol'
import type { BrokerFrame } from '@millrace/rpc'
import { encodeToBytes } from '@millrace/codec'
import { testWorld } from '@millrace/sim-world'
import { expect, test } from 'vitest'
import { RequestForwarder } from '../../src/controller-link/request-forwarder.ts'

test('up to 10,000 client requests of at most 8 MiB each wait for a controller', () => {
  const world = testWorld()
  const image = { index: 0, topicByName: () => null }
  const forwards = new RequestForwarder({
    timers: world.timers,
    brokerId: 1,
    image,
    followed: image,
    sendFrame: () => false,
  })
  const answers: ErrorCode[] = []
  const forward = (bytes: number): void => {
    const request = { apiKey: UnregisterBrokerApi.key, apiVersion: 0, clientId: '', timeoutMs: 60_000 }
    forwards.forward({ ...request, body: new Uint8Array(bytes) }, (error) => answers.push(error))
  }
  forward((8 << 20) + 1)
  forward(8 << 20)
  for (let count = 1; count < 10_000; count++) forward(5)
  world.time.pass(100)
  expect(answers).toEqual([ErrorCode.INVALID_REQUEST])
  forward(5)
  world.time.pass(100)
  expect(answers).toEqual([ErrorCode.INVALID_REQUEST, ErrorCode.NOT_CONTROLLER])
})

test('a late request waits for the metadata of a slow controller, and spares a new topic with its name', () => {
  const world = testWorld()
  const topic = { id: 'first' }
  const image = { index: 0, topicByName: () => topic as TopicImage }
  const sent: Extract<BrokerFrame, { kind: 'forward' }>[] = []
  let isActive = false
  const sendFrame = (frame: BrokerFrame): boolean => {
    if (isActive && frame.kind === 'forward') sent.push(frame)
    return isActive
  }
  const forwards = new RequestForwarder({ timers: world.timers, brokerId: 1, image, followed: image, sendFrame })
  const topics = [{ name: 't', count: 9, assignments: null }]
  const body = encodeToBytes(CreatePartitionsApi.request, 0, { topics, timeoutMs: 60_000, validateOnly: false })
  const answers: ErrorCode[] = []
  const request = { apiKey: CreatePartitionsApi.key, apiVersion: 0, clientId: '', timeoutMs: 60_000, body }
  forwards.forward(request, (error) => answers.push(error))
  isActive = true
  forwards.sessionOpened()
  world.time.pass(2_500)
  expect(sent.map(({ apiKey }) => apiKey)).not.toContain(CreatePartitionsApi.key)
  topic.id = 'second'
  for (const { requestId } of sent.splice(0))
    forwards.reply({ kind: 'forwardReply', requestId, error: ErrorCode.NONE, index: 0, body: new Uint8Array() })
  world.time.pass(5_000)
  expect([answers, sent]).toEqual([[ErrorCode.UNKNOWN_TOPIC_OR_PARTITION], []])
})
