// All pods of a StatefulSet mount the same Secrets. This module derives the files of one pod from them, so that a
// node's container sees no other node's key.
import { X509Certificate } from 'node:crypto'
import { type Files, ordinals, podHost, type Release, setting } from './release.ts'

export const CONFIG_DIRECTORY = '/etc/millrace'
export const CONFIG_FILE = 'server.properties'

export interface Sources {
  readonly release: Release
  /** The server.properties of the chart's ConfigMap. */
  readonly common: Buffer
  readonly secrets: Files
}

/** Returns the content of a pod's /etc/millrace. Throws if the Secrets lack something. */
export function podFiles(sources: Sources, ordinal: number, rack = ''): Files {
  const { release, common } = sources
  const isGiven = release.security === 'properties'
  const base = isGiven ? nodeFile(sources, ordinal) : common
  const lines = [
    ...(isGiven ? quorumSettings(release, base) : [`node.id=${ordinal + 1}`]),
    ...(isGiven && release.external.length === 0 ? [] : [advertisedListeners(release, ordinal)]),
    ...(ordinal < release.controllers ? [] : ['process.roles=broker']),
    ...(release.security === 'certificates' ? certificateSettings(sources) : []),
    ...(rack === '' ? [] : [`broker.rack=${rack}`]),
  ]
  const config = Buffer.concat([base, Buffer.from(`\n\n${lines.join('\n')}\n`)])
  return new Map([...keyFiles(sources, ordinal), [CONFIG_FILE, config]])
}

/** Returns the pod's files from the Secrets. These can change while the node runs. */
export function keyFiles(sources: Sources, ordinal: number): Files {
  const { release, secrets } = sources
  if (release.security !== 'certificates')
    return new Map([...secrets].filter(([name]) => name !== CONFIG_FILE && isVisible(sources, name, ordinal)))
  const [key, certificate] = [tlsFile(sources, ordinal, 'tls.key'), tlsFile(sources, ordinal, 'tls.crt')]
  const host = podHost(release, ordinal)
  if (new X509Certificate(certificate).checkHost(host) === undefined)
    throw new Error(`The certificate in security.tlsSecret is not valid for ${host}. Add that name to its dnsNames.`)
  return new Map([
    ['node.pem', Buffer.from(`${String(key)}\n${String(certificate)}`)],
    ['ca.pem', tlsFile(sources, ordinal, 'ca.crt')],
  ])
}

/** Returns the pod's private key and certificates as PEM, or null if it has none or stores them in another way. */
export function podIdentity(files: Files): string | null {
  const value = (key: string): string => setting(files.get(CONFIG_FILE), `ssl.keystore.${key}`)
  if (/^listener\.name\..*\.ssl\.keystore/m.test(String(files.get(CONFIG_FILE)))) return null
  const file = files.get(value('location').slice(CONFIG_DIRECTORY.length + 1))
  const pem = file === undefined ? `${value('key')}\n${value('certificate.chain')}` : String(file)
  return /PRIVATE KEY-----\r?\n/.test(pem) && !pem.includes('ENCRYPTED') ? pem : null
}

/** A file belongs to the nodes whose settings name it. Other files are shared, unless they are named after a node. */
function isVisible({ secrets }: Sources, name: string, ordinal: number): boolean {
  const own = `node-${ordinal + 1}.`
  const users = [...secrets].filter(
    ([file, text]) => /^node-\d+\.properties$/.test(file) && text.includes(`${CONFIG_DIRECTORY}/${name}`),
  )
  if (users.length > 0) return users.some(([file]) => file.startsWith(own))
  return name.startsWith(own) || !/^(node-\d+\.|authority-key\.)/.test(name)
}

function nodeFile({ release, secrets }: Sources, ordinal: number): Buffer {
  const name = `node-${ordinal + 1}.properties`
  const file = secrets.get(name)
  if (file !== undefined) return file
  const hosts = ordinals(release.nodes).map((at) => podHost(release, at))
  throw new Error(
    `The Secret in security.secret has no ${name}. Run "millrace security init DIRECTORY --hosts ${hosts.join()}", and put all node files into the Secret.`,
  )
}

/** `millrace security init` makes every host a voter, but added pods are only brokers. */
function quorumSettings({ controllers }: Release, file: Buffer): readonly string[] {
  const voters = setting(file, 'controller.quorum.voters').split(',')
  if (voters.length <= controllers) return []
  return [`controller.quorum.voters=${voters.slice(0, controllers).join()}`]
}

function advertisedListeners(release: Release, ordinal: number): string {
  const [clients, peers] = release.security === 'none' ? ['PLAINTEXT', 'CONTROLLER'] : ['CLIENTS', 'NODES']
  const host = podHost(release, ordinal)
  const external = release.external.length === 0 ? '' : `,EXTERNAL://${release.external[ordinal]}`
  return `advertised.listeners=${clients}://${host}:9092,${peers}://${host}:9093${external}`
}

function tlsFile({ release, secrets }: Sources, ordinal: number, key: string): Buffer {
  const file = secrets.get(`${ordinal}.${key}`) ?? secrets.get(key)
  if (file !== undefined && file.length > 0) return file
  throw new Error(
    `The Secret in security.tlsSecret for ${release.name}-${ordinal} is missing or has no ${key}. Create it with tls.key, tls.crt and ca.crt.`,
  )
}

function certificateSettings(sources: Sources): readonly string[] {
  const { release, secrets } = sources
  const password = String(secrets.get('password') ?? '').replace(/\r?\n$/, '')
  if (password === '') throw new Error('The Secret in security.adminSecret has no key "password". Add it.')
  const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${password.replaceAll(/["\\]/g, '\\$&')}";`
  const principals = ordinals(release.nodes).map((at) => {
    const { subject } = new X509Certificate(tlsFile(sources, at, 'tls.crt'))
    if (subject) return `User:${subject.split('\n').toReversed().join()}`
    throw new Error('A certificate in security.tlsSecret has no subject, which identifies nodes. Set its commonName.')
  })
  const listeners = release.external.length === 0 ? ['clients'] : ['clients', 'external']
  return [
    `peer.principals=${[...new Set(principals)].join(';')}`,
    ...listeners.map((name) => `listener.name.${name}.scram-sha-512.sasl.jaas.config=${login}`),
  ].map((line) => line.replaceAll('\\', '\\\\').replaceAll('\n', '\\n'))
}
