import { BROKER_KEYS, isBrokerKey, isSecurityKey } from '@millrace/settings'
import { readFileSync } from 'node:fs'
import { describe, expect, inject, it, test } from 'vitest'
import { environmentSettings, readNodeConfig, readSettings } from '../src/index.ts'

const FILE = `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:9093
log.dirs=/data
listeners=CLIENTS://127.0.0.1:9092,Inside.Zone-2://127.0.0.1:9094,CONTROLLER://127.0.0.1:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CLIENTS:SASL_SSL,INSIDE.ZONE-2:SSL,CONTROLLER:PLAINTEXT
ssl.keystore.type=PEM
ssl.keystore.location=/x
ssl.client.auth=none
sasl.enabled.mechanisms=SCRAM-SHA-512
`
const MANUAL = ['operate/security', 'operate/users-and-acls', 'reference/security', 'reference/limits']
  .map((page) => readFileSync(new URL(`../../../../docs/${page}.md`, import.meta.url), 'utf8'))
  .join('\n')
  .replaceAll('NAME', 'clients')
const NAMED =
  MANUAL.match(/\b(?:listener\.name|ssl|sasl|connections?|peer|super|authorizer)\.[a-z0-9.-]*[a-z0-9]/g) ?? []
const KEYS = [...new Set([...NAMED.filter(isBrokerKey), ...[...BROKER_KEYS.keys()].filter(isSecurityKey)])]

const problemsOf = (line: string): readonly string[] =>
  readNodeConfig(`${FILE}${line}\n`, 'host').problems.map(({ message }) => message)

/**
 * Returns misspellings of the key: a letter dropped, repeated, swapped or replaced, at four positions. If the test
 * run's `depth` is 1, each kind of mistake is made at only one position.
 */
function misspelled(key: string): readonly string[] {
  const positions = [0, 0.3, 0.6, 1].map((part) => Math.round(part * (key.length - 2)))
  const ways = positions.flatMap((at, index) => {
    const [before, letter = '', next = '', rest] = [key.slice(0, at), key[at], key[at + 1], key.slice(at + 2)]
    const all = [
      before + next + rest,
      `${before}${letter}${letter}${next}${rest}`,
      `${before}${next}${letter}${rest}`,
      `${before}x${next}${rest}`,
    ]
    return all.filter((_, way) => (key.length + index + way) % all.length < inject('depth'))
  })
  return [...new Set(ways)].filter((variant) => variant !== key)
}

describe('a misspelled security setting', () => {
  it('is tested for the keys in the manual', () => {
    expect(KEYS).toEqual(
      expect.arrayContaining(['ssl.client.auth', 'listener.name.clients.scram-sha-512.sasl.jaas.config']),
    )
    expect(KEYS.length).toBeGreaterThan(35)
  })

  test.each(KEYS)('prevents startup, with a message that names %s', (key) => {
    for (const wrong of misspelled(key))
      expect([wrong, problemsOf(`${wrong}=5`).join('\n')]).toEqual([
        wrong,
        expect.stringContaining(`did you mean "${key}"?`),
      ])
  })

  it('is found for any listener, and for a mechanism', () => {
    const right = 'listener.name.inside.zone-2.ssl.client.auth'
    expect(problemsOf('listener.name.inside.zone-2.ssl.client.atuh=required').join()).toContain(
      `did you mean "${right}"?`,
    )
    expect(problemsOf('listener.name.inside.zone-3.ssl.client.auth=required').join()).toContain(
      `did you mean "${right}"?`,
    )
    expect(problemsOf('listener.name.clients.scram-sha-521.sasl.jaas.config=x').join()).toContain(
      'did you mean "listener.name.clients.scram-sha-512.sasl.jaas.config"?',
    )
  })

  it('also prevents startup in an environment variable', () => {
    const problems = (variables: Readonly<Record<string, string>>): string =>
      readSettings(environmentSettings(variables).settings, 'host')
        .problems.map(({ message }) => message)
        .join()
    expect(problems({ KAFKA_SSL_CLIENT_ATUH: 'required' })).toContain('did you mean "ssl.client.auth"?')
    expect(problems({ MILLRACE_COLOUR: 'red' })).toContain('unknown key "colour"')
    expect(problems({ KAFKA_SSL_PASSWORD: 'x', KAFKA_SASL_MECHANISMS: 'x', MILLRACE_DEPTH: '6' })).not.toContain(
      'unknown',
    )
  })
})

describe('the settings of a listener', () => {
  it.each([
    'listener.name.inside.zone-2.ssl.keystore.location=/y',
    'listener.name.Inside.Zone-2.ssl.keystore.location=/y',
    'listener.name.CLIENTS.SCRAM-SHA-512.sasl.jaas.config=ScramLoginModule required username="a" password="b";',
    'listener.name.inside.zone-2.max.connections=5',
  ])("take effect if the listener's name has dots and upper case: %s", (line) => {
    const { problems, withoutEffect } = readNodeConfig(`${FILE}${line}\n`, 'host')
    expect([problems, withoutEffect]).toEqual([[], []])
  })

  it('are rejected with a specific reason if they name a Java class', () => {
    for (const mechanism of ['plain.', 'own-mechanism.', ''])
      expect(problemsOf(`listener.name.clients.${mechanism}sasl.server.callback.handler.class=a.B`)[0]).toContain(
        'it is a Java class, which Millrace cannot run',
      )
  })
})

test.each(['required', 'REQUIRED'])('a listener with dots in its name asks for certificates if it says %s', (value) => {
  const settings = `ssl.truststore.type=PEM\nssl.truststore.location=/y\nlistener.name.inside.zone-2.ssl.client.auth=${value}`
  const { config } = readNodeConfig(`${FILE}${settings}`, 'host')
  expect(config?.security.listeners.get('INSIDE.ZONE-2')?.tls?.clientAuth).toBe('required')
})
