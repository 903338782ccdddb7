import { VERSION } from '@millrace/base'
import type { ConfigKeys } from '../config.ts'
import { CONVERTER_CLASSES, findConverter } from '../converters/converters.ts'
import { SINK_KEYS, SOURCE_KEYS } from '../settings/common-keys.ts'
import { findClass, classNames, PREDICATES, TRANSFORMATIONS } from '../transforms/chain.ts'
import { connectorClassName } from '../plugins.ts'
import type { RestWorker } from './rest-worker.ts'
import { parseProperties } from './request-properties.ts'
import { RestError } from './rest-error.ts'
import type { RouteDeps } from './route-deps.ts'
import { withSecrets } from './redacted-config.ts'
import { requestedClass, toKeyDefinition, validateConfig } from './validation.ts'

const HEADER_CONVERTER = 'org.apache.kafka.connect.storage.SimpleHeaderConverter'

/**
 * Adds the routes that list the available connectors, converters, transformations and predicates, and their settings.
 */
export function addPluginRoutes({ server, worker }: RouteDeps): void {
  server.get('/connector-plugins', async (request) => {
    const connectors = (await worker.plugins.all()).map((connector) => ({
      class: connectorClassName(connector),
      type: connector.kind,
      version: connector.version,
    }))
    const isShort = (request.query as { readonly connectorsOnly?: string }).connectorsOnly !== 'false'
    return isShort ? connectors : [...connectors, ...otherPlugins()]
  })
  server.get('/connector-plugins/:plugin/config', async (request) => {
    const { plugin } = request.params as { readonly plugin: string }
    const keys = await findConfigKeys(worker, plugin)
    return Object.entries(keys).map(([name, key], at) => toKeyDefinition(name, key, at))
  })
  server.put('/connector-plugins/:plugin/config/validate', async (request) => {
    const { plugin } = request.params as { readonly plugin: string }
    const given = parseProperties(request.body)
    const config = withSecrets(worker, given['name'] ?? '', given)
    const connector = await requestedClass(worker, config)
    if ((await worker.plugins.find(plugin)) !== connector)
      throw new RestError(400, `connector.class is ${config['connector.class']}, but the URL names ${plugin}`)
    return validateConfig(worker, connector, config)
  })
}

function otherPlugins(): readonly object[] {
  const of = (type: string, names: readonly string[]): readonly object[] =>
    names.map((name) => ({ class: name, type, version: VERSION }))
  return [
    ...of(
      'converter',
      CONVERTER_CLASSES.map(({ name }) => name).filter((name) => name !== HEADER_CONVERTER),
    ),
    ...of('header_converter', [HEADER_CONVERTER]),
    ...of('predicate', PREDICATES.flatMap(classNames)),
    ...of('transformation', TRANSFORMATIONS.flatMap(classNames)),
  ]
}

async function findConfigKeys({ plugins }: RestWorker, name: string): Promise<ConfigKeys> {
  const connector = await plugins.find(name)
  if (connector !== null) return { ...connector.config, ...(connector.kind === 'source' ? SOURCE_KEYS : SINK_KEYS) }
  const found =
    findClass(TRANSFORMATIONS, name)?.transformation.config ??
    findClass(PREDICATES, name)?.transformation.config ??
    findConverter(name)?.config
  if (found === undefined) throw new RestError(404, `Unknown plugin ${name}.`)
  return found
}
