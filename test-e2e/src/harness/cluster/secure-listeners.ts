import { appendFileSync } from 'node:fs'
import type { ProcessNode } from '@millrace/chaos'
import type { TestCa, TestCertificate } from '@millrace/test-servers'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'

const USERS = { alice: 'alice-secret' }

export interface SaslListener {
  readonly port: number
  /** The certificate of the node; null without TLS. */
  readonly certificate: TestCertificate | null
}

export interface SecureOptions {
  /** Needed for TLS. */
  readonly ca?: TestCa
  /** Whether the SASL listener uses TLS. */
  readonly tls: boolean
  /** Whether nodes connect to each other with TLS. */
  readonly peers?: boolean
  /** The passwords by user name. Defaults to `alice` with `alice-secret`. */
  readonly users?: Readonly<Record<string, string>>
}

/** Adds a SASL listener to the configuration of a node, beside the plaintext listener that the test itself uses. */
export async function addSaslListener(
  node: ProcessNode,
  { ca, tls, peers = false, users = USERS }: SecureOptions,
): Promise<SaslListener> {
  const [port] = (await freePorts(1)) as [number]
  const certificate = (tls || peers ? ca?.issue(`/OU=nodes/CN=node-${node.id}`) : null) ?? null
  const passwords = Object.entries(users).map(([name, password]) => ` user_${name}="${password}"`)
  const lines = [
    `listeners=PLAINTEXT://127.0.0.1:${node.port},LOGIN://127.0.0.1:${port},CONTROLLER://127.0.0.1:${node.peerPort}`,
    `advertised.listeners=PLAINTEXT://127.0.0.1:${node.port},LOGIN://127.0.0.1:${port}`,
    `listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:${tls ? 'SASL_SSL' : 'SASL_PLAINTEXT'},CONTROLLER:${peers ? 'SSL' : 'PLAINTEXT'}`,
    'inter.broker.listener.name=PLAINTEXT',
    'sasl.enabled.mechanisms=PLAIN',
    `listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required${passwords.join('')};`,
    ...(certificate === null ? [] : ['ssl.keystore.type=PEM', `ssl.keystore.location=${certificate.path}`]),
    ...(peers && ca ? peerLines(ca) : []),
  ]
  appendFileSync(node.configFile, `${lines.join('\n')}\n`)
  return { port, certificate }
}

/** Adds a TLS listener beside the plaintext one, and makes the nodes use TLS too. Returns the listener's port. */
export async function addTlsListener(node: ProcessNode, ca: TestCa): Promise<number> {
  const [port] = (await freePorts(1)) as [number]
  const lines = [
    `listeners=PLAINTEXT://127.0.0.1:${node.port},SSL://127.0.0.1:${port},CONTROLLER://127.0.0.1:${node.peerPort}`,
    `advertised.listeners=PLAINTEXT://127.0.0.1:${node.port},SSL://127.0.0.1:${port}`,
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:SSL',
    'inter.broker.listener.name=SSL',
    'listener.name.ssl.ssl.client.auth=none',
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${ca.issue(`/OU=nodes/CN=node-${node.id}`).path}`,
    ...peerLines(ca),
  ]
  appendFileSync(node.configFile, `${lines.join('\n')}\n`)
  return port
}

function peerLines(ca: TestCa): readonly string[] {
  return [
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${ca.path}`,
    'listener.name.controller.ssl.principal.mapping.rules=RULE:^CN=[^,]+,OU=nodes$/node/',
    'peer.principals=User:node',
  ]
}
