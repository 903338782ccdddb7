import type { BrokerImage, ClusterImage } from '@millrace/metadata'
import { expect, test } from 'vitest'
import { findHttpEndpoint, findPeerAddress, registeredListeners } from '../../src/controller-link/listener-names.ts'
import type { BrokerConfig } from '../../src/types.ts'

test('nodes find the inter-node address even if a client listener is named PEER', () => {
  const clients = { host: 'b1', port: 9092 }
  const peerAddress = { host: 'b1', port: 19092 }
  const listeners = [{ name: 'PEER', bind: clients, advertised: clients, securityProtocol: 'PLAINTEXT' as const }]
  const endpoints = registeredListeners({ listeners, peerAddress } as unknown as BrokerConfig)
  const image = { brokers: new Map([[1, { endpoints } as unknown as BrokerImage]]) } as unknown as ClusterImage
  expect(findPeerAddress(image, 1)).toStrictEqual(peerAddress)
  expect(findPeerAddress(image, 2)).toBeNull()
})

test('a client listener named HTTP is not mistaken for the HTTP endpoint', () => {
  const clients = { host: 'b1', port: 9092 }
  const listeners = [{ name: 'HTTP', bind: clients, advertised: clients, securityProtocol: 'PLAINTEXT' as const }]
  const config = { listeners, peerAddress: { host: 'b1', port: 19092 } } as unknown as BrokerConfig
  const endpointWith = (change: Partial<BrokerConfig>) =>
    findHttpEndpoint({ endpoints: registeredListeners({ ...config, ...change }) } as unknown as BrokerImage)
  expect(endpointWith({ httpAddress: { host: 'b1', port: 8080 } })).toMatchObject({ port: 8080 })
  expect(endpointWith({})).toBeUndefined()
})
