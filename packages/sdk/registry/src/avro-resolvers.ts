// Schema resolution for enums and unions. If the reader schema lacks one of the writer's enum symbols or union
// branches, Avro specifies that only the records that use it fail. avsc rejects the whole schema instead, so these
// resolvers replace avsc's.
import { errorMessage } from '@millrace/base'
import type { Type, types as Types } from 'avsc'
import { SchemaError } from './errors.ts'

interface Tap {
  pos: number
  readLong(): number
}

/** Decodes values of a writer's type into a reader's type. */
export interface Resolver {
  _read(tap: Tap): unknown
}

export interface ResolverOptions {
  readonly ignoreNamespaces: boolean
  /** avsc's resolvers of records, by `READER:WRITER`. */
  readonly registry: Record<string, Resolver>
  /** The reason why each record type cannot be resolved, keyed by the writer's type name. */
  readonly problems: Map<string | undefined, unknown>
  /** Called if the reader can read only some of the writer's values. */
  readonly onGap?: () => void
  /** Whether two names belong to one field in different versions of a record, although the reader has no alias. */
  readonly isRenamed?: ((record: Type, name: string, other: string) => boolean) | undefined
}

/** Creates a resolver. Throws only if the reader cannot read any value of the writer's type. */
export function createResolver(reader: Type, writer: Type, options: ResolverOptions): Resolver {
  if (!writer.typeName.startsWith('union:')) return reader.createResolver(writer, options) as unknown as Resolver
  const problems: unknown[] = []
  const branches = (writer as Types.UnwrappedUnionType).types.map((branch): Resolver => {
    try {
      return createResolver(reader, branch, options)
    } catch (error) {
      // Prefer the error that `rememberFailure` stored. If the reader's type is a union, the error thrown here does not
      // say why none of its branches matched.
      const problem = options.problems.get(branch.name) ?? error
      problems.push(problem)
      options.onGap?.()
      return { _read: () => refuse(`cannot read the branch ${branch.branchName} of a union: ${errorMessage(problem)}`) }
    }
  })
  if (problems.length > 0 && problems.length === branches.length) throw problems[0]
  const resolver = {
    _readerType: reader,
    _peek: (reader as unknown as { readonly _peek: unknown })._peek,
    _read: (tap: Tap): unknown => {
      const index = tap.readLong()
      const branch = branches[index]
      if (branch === undefined) throw new Error(`invalid union index: ${index}`)
      return branch._read(tap)
    },
  }
  return resolver
}

/**
 * Marks a record type's resolver as failed. avsc caches a resolver before it is complete, and would otherwise reuse the
 * half-built one.
 */
export function rememberFailure(reader: Type, writer: Type, options: ResolverOptions, error: unknown): void {
  const key = `${reader.name}:${writer.name}`
  // Make the cached resolver throw, because enclosing records may already hold a reference to it.
  ;(options.registry[key] as Resolver)._read = () => refuse(`cannot read ${writer.name}: ${errorMessage(error)}`)
  options.problems.set(writer.name, error)
  options.onGap?.()
  Object.defineProperty(options.registry, key, {
    get: () => {
      throw error
    },
  })
}

/** Replaces `_update` of avsc's enums. */
export function updateEnum(this: Types.EnumType, resolver: Resolver, writer: Type, options: ResolverOptions): void {
  const { _update } = this.constructor.prototype as { _update(this: object, ...parts: readonly unknown[]): void }
  if ((this as { readonly default?: string }).default !== undefined)
    return _update.call(this, resolver, writer, options)
  // Use avsc only to check that the enums' names match. The fake default stops it from comparing their symbols. Those
  // are checked below, for each record.
  const probe: Partial<Resolver> = {}
  _update.call(Object.create(this, { default: { value: null } }) as object, probe, writer, options)
  if (probe._read === undefined) return
  const symbols = new Set(this.symbols)
  if ((writer as Types.EnumType).symbols.some((symbol) => !symbols.has(symbol))) options.onGap?.()
  resolver._read = (tap) => {
    const symbol = (writer as unknown as Resolver)._read(tap) as string
    return symbols.has(symbol) ? symbol : refuse(`lacks the symbol ${symbol} of ${this.name}, which has no default`)
  }
}

function refuse(problem: string): never {
  throw new SchemaError(
    `the record cannot be read: the given schema ${problem}`,
    'Add what the given schema lacks, or omit `schema` to read the record as it was written.',
  )
}
