import type { ConfigKey, ConfigKeys } from '../config.ts'
import type { Properties } from '../connector.ts'
import { converterNamed } from '../converters/converters.ts'
import { aliases, classNamed, PREDICATES, TRANSFORMATIONS } from '../transforms/chain.ts'

/** The keys of the transformations, predicates and converters that a configuration names. */
export function partKeys(properties: Properties): ConfigKeys {
  return {
    ...ofAliases('transforms', aliases(properties['transforms']), properties),
    ...ofAliases('predicates', aliases(properties['predicates']), properties),
    ...Object.fromEntries(['key', 'value', 'header'].flatMap((part) => ofConverter(`${part}.converter`, properties))),
  }
}

function ofAliases(
  list: 'transforms' | 'predicates',
  names: readonly string[],
  properties: Properties,
): Readonly<Record<string, ConfigKey>> {
  const [what, group] = list === 'transforms' ? ['transformation', 'Transforms'] : ['predicate', 'Predicates']
  const keys = names.flatMap((alias) => {
    const prefix = `${list}.${alias}.`
    const name = properties[`${prefix}type`] ?? ''
    const found = classNamed<unknown>(list === 'transforms' ? TRANSFORMATIONS : PREDICATES, name)
    const type: ConfigKey = { type: 'CLASS', importance: 'HIGH', doc: `Class for the '${alias}' ${what}.` }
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
    doc: 'The alias of a predicate used to determine whether to apply this transformation.',
  },
  negate: { type: 'BOOLEAN', default: false, doc: 'Whether the configured predicate should be negated.' },
}

function ofConverter(prefix: string, properties: Properties): readonly (readonly [string, ConfigKey])[] {
  const keys = converterNamed(properties[prefix] ?? '')?.config ?? {}
  return Object.entries(keys).map(([name, key]) => [`${prefix}.${name}`, key] as const)
}
