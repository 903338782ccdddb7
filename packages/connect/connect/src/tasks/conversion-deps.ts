import type { ConfigOf } from '../config.ts'
import type { Properties } from '../connector.ts'
import type { Converter } from '../converters/converter.ts'
import { converterOf } from '../converters/converters.ts'
import type { Registries } from '../converters/registry-connection.ts'
import type { COMMON_KEYS } from '../settings/common-keys.ts'
import { transformChain } from '../transforms/chain.ts'
import type { Transform } from '../transforms/transformation.ts'
import { ErrorHandling, type ErrorDeps } from './error-handling.ts'

export interface Converters {
  readonly key: Converter
  readonly value: Converter
  readonly header: Converter
}

export interface ConversionDeps {
  readonly transforms: readonly Transform[]
  readonly converters: Converters
  readonly errors: ErrorHandling
}

/** Creates a task's converters and transformations. Throws an error that lists any invalid settings. */
export function conversionDeps(
  deps: ErrorDeps,
  settings: ConfigOf<typeof COMMON_KEYS>,
  {
    properties,
    worker,
    registries,
  }: { readonly properties: Properties; readonly worker: Properties; readonly registries: Registries },
): ConversionDeps {
  const { transforms, problems } = transformChain(properties)
  const [key, value, header] = (['key', 'value', 'header'] as const).map((part) =>
    converterOf(part, properties, worker, registries[part]),
  )
  const all = [...problems, ...[key, value, header].flatMap((result) => result?.problems ?? [])]
  if (!key?.converter || !value?.converter || !header?.converter || all.length > 0)
    throw new Error(all.map((problem) => `${problem.key}: ${problem.message}`).join('\n'))
  return {
    transforms,
    converters: { key: key.converter, value: value.converter, header: header.converter },
    errors: new ErrorHandling(settings, deps),
  }
}
