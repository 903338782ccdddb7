import { expect, it } from 'vitest'
import { ConfigProviders } from '../src/settings/config-providers.ts'
import { readWorkerConfig } from '../src/settings/worker-config.ts'

const SETTINGS = {
  'group.id': 'connect',
  'config.storage.topic': 'configs',
  'offset.storage.topic': 'offsets',
  'status.storage.topic': 'status',
}

it.each(['listeners.https.ssl.keystore.location', 'rest.extension.classes'])(
  'a worker whose file protects the REST API with %s does not start',
  (key) => {
    const read = (value: string): unknown => readWorkerConfig({ ...SETTINGS, [key]: value })
    expect(() => read('some')).toThrow(`neither TLS nor authentication, but these settings ask for them: ${key}`)
    expect(() => read('')).not.toThrow()
  },
)

it('the file of a standalone worker or of a connector is rejected with an explanation', () => {
  const { 'group.id': group } = SETTINGS
  const standalone = { 'bootstrap.servers': 'localhost:9092', 'offset.storage.file.filename': '/tmp/connect.offsets' }
  expect(() => readWorkerConfig(standalone)).toThrow(
    /of a standalone worker, .* lacks group\.id, config\.storage\.topic, offset\.storage\.topic, status\.storage\.topic/,
  )
  expect(() => readWorkerConfig({ ...standalone, 'group.id': group })).toThrow(/lacks config\.storage\.topic/)
  expect(() => readWorkerConfig({ ...SETTINGS, ...standalone })).not.toThrow()
  expect(() => readWorkerConfig({ name: 'notes', 'connector.class': 'file-sink' })).toThrow(/settings of a connector/)
})

it.each([
  ['rest.user', 'ada', 'rest.users'],
  ['REST.USERS', 'ada', 'rest.users'],
  ['connector.client.config.overide.policy', 'None', 'connector.client.config.override.policy'],
  ['admin.listener', '', 'admin.listeners'],
])('a worker does not start with %s, because others could do more than the file allows', (key, value, meant) => {
  const start = (): unknown => readWorkerConfig({ ...SETTINGS, [key]: value })
  expect(start).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID', fix: `Write ${meant}, or remove it.` }))
})

it('other unknown settings are only reported', () => {
  const given = { ...SETTINGS, 'rest.port': '8083', 'admin.retries': '3', 'my.note': 'x' }
  expect(readWorkerConfig(given).unknown).toEqual(['rest.port', 'my.note'])
})

it.each([
  ['FileConfigProvider', 'allowed.path', 'allowed.paths'],
  ['DirectoryConfigProvider', 'allowlist.pattern', 'allowed.paths'],
  ['EnvVarConfigProvider', 'allowlist.patern', 'allowlist.pattern'],
])('%s with the parameter %s does not read everything', (provider, parameter, meant) => {
  const settings = (name: string) => ({
    'config.providers': 'own',
    'config.providers.own.class': `org.apache.kafka.common.config.provider.${provider}`,
    [`config.providers.own.param.${name}`]: '/etc/secrets',
  })
  expect(() => new ConfigProviders(settings(parameter))).toThrow(
    expect.objectContaining({
      code: 'CONFIG_INVALID',
      fix: `Write config.providers.own.param.${meant}, or remove it.`,
    }),
  )
  expect(() => new ConfigProviders(settings(meant))).not.toThrow()
  expect(() => new ConfigProviders(settings('secrets'))).not.toThrow()
})
