import type { ConfigKey, ConfigKeys } from '../config.ts'
import type { Properties } from '../connector.ts'
import { findConverter } from '../converters/converters.ts'
import { aliases, findClass, PREDICATES, TRANSFORMATIONS } from '../transforms/chain.ts'

/** Returns the configuration keys of the transformations, predicates and converters that a connector uses. */
export function pluginKeys(properties: Properties): ConfigKeys {
  return {
    ...aliasKeys('transforms', aliases(properties['transforms']), properties),
    ...aliasKeys('predicates', aliases(properties['predicates']), properties),
    ...Object.fromEntries(['key', 'value', 'header'].flatMap((part) => converterKeys(`${part}.converter`, properties))),
  }
}

function aliasKeys(
  list: 'transforms' | 'predicates',
  names: readonly string[],
  properties: Properties,
): Readonly<Record<string, ConfigKey>> {
  const [what, group] = list === 'transforms' ? ['transformation', 'Transforms'] : ['predicate', 'Predicates']
  const keys = names.flatMap((alias) => {
    const prefix = `${list}.${alias}.`
    const name = properties[`${prefix}type`] ?? ''
    const found = findClass<unknown>(list === 'transforms' ? TRANSFORMATIONS : PREDICATES, name)
    const type: ConfigKey = { type: 'CLASS', importance: 'HIGH', doc: `Which ${what} runs under the name ${alias}.` }
    const own = found === null ? {} : { ...found.transformation.config, ...(list === 'transforms' && CONDITION) }
    return Object.entries({ type, ...own }).map(
      ([key, one]) => [prefix + key, { ...one, group: `${group}: ${alias}` }] as const,
    )
  })
  return Object.fromEntries(keys)
}

/** Keys that every transformation has. */
const CONDITION: ConfigKeys = {
  predicate: {
    type: 'STRING',
    default: null,
    doc: 'Transform only the records that this entry of predicates selects.',
  },
  negate: { type: 'BOOLEAN', default: false, doc: 'Transform the records that the predicate does not select instead.' },
}

function converterKeys(prefix: string, properties: Properties): readonly (readonly [string, ConfigKey])[] {
  const keys = findConverter(properties[prefix] ?? '')?.config ?? {}
  return Object.entries(keys).map(([name, key]) => [`${prefix}.${name}`, key] as const)
}
