// A node with a TLS listener that requires authentication and supports every SASL mechanism.
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { generateKeyPairSync, sign } from 'node:crypto'
import { join } from 'node:path'
import type { Cluster } from '@millrace/chaos'
import { createCa } from '@millrace/certificates'
import { freePorts } from '@millrace/testing'
import { prepareCluster } from '../../src/harness/cluster/local-cluster.ts'
import { ReferenceClient } from './reference-client.ts'

export const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const
export type Mechanism = (typeof MECHANISMS)[number]

/**
 * The credentials and TLS settings for connecting to the secured listener. They come in several forms, so that each
 * adapter can use the form that its client needs.
 */
export interface Login {
  readonly mechanism: Mechanism
  readonly username: string
  readonly password: string
  /** A JSON Web Token for OAUTHBEARER. */
  readonly token: string
  /** The URL from which Java clients read the token. */
  readonly tokenUrl: string
  /** A file with the CA certificate. */
  readonly authority: string
  /** A properties file with these settings, for Java clients and Kafka's tools. */
  readonly properties: string
}

const USER = 'alice'
const PASSWORD = 'wonder-land'
const MODULES = 'org.apache.kafka.common.security'
const TOKEN_HOURS = 2
const ISSUER = 'conformance'

/** A cluster that accepts the user alice with a password or token. Tests use a second listener for setup and checks. */
export class SecuredCluster {
  readonly bootstrap: string
  readonly reference: ReferenceClient
  private readonly nodes: Cluster
  private readonly logins: ReadonlyMap<Mechanism, Login>

  private constructor(nodes: Cluster, bootstrap: string, reference: ReferenceClient) {
    this.nodes = nodes
    this.bootstrap = bootstrap
    this.reference = reference
    this.logins = new Map(MECHANISMS.map((mechanism) => [mechanism, writeLogin(nodes.directory, mechanism)]))
  }

  static async start(lines: readonly string[]): Promise<SecuredCluster> {
    const nodes = await prepareCluster(1, lines)
    const [port] = await freePorts(1)
    const [node] = nodes.nodes
    if (node === undefined) throw new Error('there is no node')
    const { port: plain, peerPort } = node
    appendFileSync(
      node.configFile,
      `${secureLines(nodes.directory, { plain, peer: peerPort, secure: port as number })}\n`,
    )
    try {
      await nodes.startAll()
      const reference = await ReferenceClient.open(nodes.bootstrap, 1)
      for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const)
        await reference.client.admin.scram.set([{ user: USER, mechanism, password: PASSWORD }])
      return new SecuredCluster(nodes, `127.0.0.1:${port}`, reference)
    } catch (error) {
      await nodes.close()
      throw error
    }
  }

  login(mechanism: Mechanism): Login {
    return this.logins.get(mechanism) as Login
  }

  async stop(): Promise<void> {
    await this.reference.close()
    await this.nodes.close()
  }
}

function secureLines(directory: string, ports: Readonly<Record<'plain' | 'peer' | 'secure', number>>): string {
  const ca = createCa({ name: 'Conformance' })
  const { certificate, key } = ca.issue({ name: 'node-1', hosts: ['localhost', '127.0.0.1'] })
  writeFileSync(join(directory, 'authority.pem'), ca.certificate)
  writeFileSync(join(directory, 'node.pem'), key + certificate)
  const jwks = writeTokens(directory)
  const clients = [`PLAINTEXT://127.0.0.1:${ports.plain}`, `SECURE://127.0.0.1:${ports.secure}`]
  const own = (mechanism: string): string => `listener.name.secure.${mechanism}.sasl.jaas.config`
  return [
    `listeners=${clients.join(',')},CONTROLLER://127.0.0.1:${ports.peer}`,
    `advertised.listeners=${clients.join(',')}`,
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL',
    'inter.broker.listener.name=PLAINTEXT',
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${join(directory, 'node.pem')}`,
    `sasl.enabled.mechanisms=${MECHANISMS.join(',')}`,
    `${own('plain')}=${MODULES}.plain.PlainLoginModule required user_${USER}="${PASSWORD}";`,
    `listener.name.secure.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=file://${jwks}`,
    `listener.name.secure.oauthbearer.sasl.oauthbearer.expected.issuer=${ISSUER}`,
    'listener.name.secure.sasl.oauthbearer.expected.audience=',
  ].join('\n')
}

/** Writes a signed JWT and the public key that verifies it. Returns the path of the key file. */
function writeTokens(directory: string): string {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const encoded = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  const now = Math.floor(Date.now() / 1000)
  const claims = { iss: ISSUER, sub: USER, iat: now, exp: now + TOKEN_HOURS * 3600 }
  const content = `${encoded({ alg: 'RS256', kid: 'one', typ: 'JWT' })}.${encoded(claims)}`
  const signature = sign('sha256', Buffer.from(content), privateKey).toString('base64url')
  writeFileSync(join(directory, 'token'), `${content}.${signature}`)
  const path = join(directory, 'keys.json')
  const key = { ...publicKey.export({ format: 'jwk' }), kid: 'one', alg: 'RS256', use: 'sig' }
  writeFileSync(path, JSON.stringify({ keys: [key] }))
  return path
}

function writeLogin(directory: string, mechanism: Mechanism): Login {
  const properties = join(directory, `${mechanism}.properties`)
  const ca = join(directory, 'authority.pem')
  const token = readFileSync(join(directory, 'token'), 'utf8')
  writeFileSync(
    properties,
    [
      'security.protocol=SASL_SSL',
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${ca}`,
      `sasl.mechanism=${mechanism}`,
      ...javaLogin(mechanism, join(directory, 'token')),
    ].join('\n'),
  )
  const tokenUrl = `file://${join(directory, 'token')}`
  return { mechanism, username: USER, password: PASSWORD, token, tokenUrl, authority: ca, properties }
}

function javaLogin(mechanism: Mechanism, tokenFile: string): readonly string[] {
  if (mechanism === 'OAUTHBEARER')
    return [
      `sasl.jaas.config=${MODULES}.oauthbearer.OAuthBearerLoginModule required;`,
      `sasl.login.callback.handler.class=${MODULES}.oauthbearer.OAuthBearerLoginCallbackHandler`,
      `sasl.oauthbearer.token.endpoint.url=file://${tokenFile}`,
    ]
  const module = mechanism === 'PLAIN' ? 'plain.PlainLoginModule' : 'scram.ScramLoginModule'
  return [`sasl.jaas.config=${MODULES}.${module} required username="${USER}" password="${PASSWORD}";`]
}
