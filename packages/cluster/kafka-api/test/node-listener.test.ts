import { MetadataApi, ProduceApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { batch, harness, produceRequest } from './harness.ts'

const METADATA = { topics: [], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: false }

test('clients inside of nodes do not wait for the quotas of users and addresses', () => {
  const { broker, connect } = harness({ isForNodes: true, properties: { 'max.connections': '0' } })
  broker.topic('t')
  broker.image.limit({ user: null }, { producer_byte_rate: 1, request_percentage: 0.01 })
  broker.image.limit({ ip: null }, { connection_creation_rate: 1 })
  for (let count = 0; count < 30; count++) {
    const { throttleTimeMs } = connect().ask(ProduceApi, 9, produceRequest('t', batch(['v'.repeat(1000)])))
    expect(throttleTimeMs).toBe(0)
  }
})

test.each([
  ['nodes', true, 'inside'],
  ['clients', false, 'outside'],
])('with a listener for clients that is called PEER, %s get their own addresses', (_, isForNodes, host) => {
  const { broker, connect } = harness({ isForNodes, listener: 'PEER' })
  const endpoints = ['outside', 'inside'].map((own) => ({ name: 'PEER', host: own, port: 1, securityProtocol: '' }))
  broker.image.addBroker(1, { endpoints })
  const { brokers } = connect().ask(MetadataApi, 12, { ...METADATA, includeClusterAuthorizedOperations: false })
  expect(brokers.find(({ nodeId }) => nodeId === 1)).toMatchObject({ host })
})
