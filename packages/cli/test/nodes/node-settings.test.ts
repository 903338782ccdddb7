import { fileURLToPath } from 'node:url'
import { afterEach, expect, it, vi } from 'vitest'
import { invalidSettings, type NodeSettings, nodeSettings } from '../../src/node-settings.ts'

const config = fileURLToPath(new URL('../../../../deploy/one-node.properties', import.meta.url))
const SASL = {
  KAFKA_CFG_LISTENERS: 'APPS://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093',
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: 'APPS:SASL_PLAINTEXT',
  KAFKA_CFG_SASL_ENABLED_MECHANISMS: 'SCRAM-SHA-512',
}

afterEach(() => vi.unstubAllEnvs())

function read(variables: Readonly<Record<string, string>>): NodeSettings {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
  return nodeSettings({ config })
}

it.each([
  ['KAFKA_CLIENT_USERS', 'ann'],
  ['KAFKA_TLS_CLIENT_AUTH', 'required'],
  ['KAFKA_CFG_SASL_ENABLED_MECHANISMS', 'PLAIN'],
  ['KAFKA_CFG_SASL_REQUIRED', 'true'],
  ['KAFKA_AUTHORISER_CLASS_NAME', 'kafka.security.authorizer.AclAuthorizer'],
  ['KAFKA_LISTENERS_SECURITY_PROTOCOL_MAP', 'PLAINTEXT:SSL'],
])('a node does not start without authentication when given %s', (name, value) => {
  expect(read({ [name]: value })).toMatchObject({ config: null, problems: [{ origin: name }] })
})

it('a node that requires a login starts, and names the users that it ignores', () => {
  expect(read({ ...SASL, KAFKA_CLIENT_USERS: 'ann' })).toMatchObject({
    problems: [],
    ignoredVariables: [expect.stringContaining('KAFKA_CLIENT_USERS')],
  })
})

it('an error names the ignored variable that should have supplied a setting', () => {
  const KAFKA_OPTS = '-Djava.security.auth.login.config=/jaas.conf'
  const settings = read({ ...SASL, KAFKA_CFG_SASL_ENABLED_MECHANISMS: 'PLAIN', KAFKA_OPTS })
  expect(invalidSettings(settings, config).message).toMatch(/sasl.jaas.config is missing[^]*KAFKA_OPTS/)
})

it('KAFKA_BROKER_ID=-1 keeps the ID of the file', () => {
  expect(read({ KAFKA_BROKER_ID: '-1' }).config?.nodeId).toBe(1)
})
