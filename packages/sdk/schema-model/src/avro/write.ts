import { sortKeys } from '../json-text.ts'
import { checkNesting } from '../limits.ts'
import { type AvroType, type Extras, type Field, fullName, isNamed, isPrimitive, type Name } from './types.ts'

interface Options {
  /** The full names of the types that are declared in referenced schemas. For these types, only the name is written. */
  readonly elsewhere?: ReadonlySet<string>
  /** Whether extra properties (see `Extras`) are sorted by name. */
  readonly sorted?: boolean
  /**
   * If true, only the outermost named type is written in full. For the named types inside it, only the name is written.
   */
  readonly shallow?: boolean
  /** Whether aliases without a namespace are written without a leading dot, as earlier releases stored them. */
  readonly plainAliases?: boolean
}

/**
 * Converts a type to JSON in the same form as Avro for Java, which Confluent's registry uses. Members have a fixed
 * order, a namespace is written only if it differs from the enclosing one, and each named type is declared at its first
 * use.
 */
export function writeType(type: AvroType, options: Options = {}): unknown {
  return new Writer(options).type(type, '')
}

class Writer {
  private readonly options: Options
  private readonly written: Set<string>
  private depth = 0

  constructor(options: Options) {
    this.options = options
    this.written = new Set(options.elsewhere)
  }

  type(type: AvroType, namespace: string): unknown {
    if (type.type === 'union') return type.branches.map((branch) => this.type(branch, namespace))
    const extras = this.extras(type.extras)
    if (type.type === 'array') return { type: 'array', items: this.type(type.items, namespace), ...extras }
    if (type.type === 'map') return { type: 'map', values: this.type(type.values, namespace), ...extras }
    if (!isNamed(type)) return Object.keys(extras).length === 0 ? type.type : { type: type.type, ...extras }
    if (this.written.has(fullName(type)) || (this.options.shallow === true && this.written.size > 0))
      return relative(type, namespace, this.written.has(`${namespace}.${type.name}`))
    this.written.add(fullName(type))
    // Check the depth again, because inlining referenced types can nest deeper than any single schema text.
    checkNesting(++this.depth)
    const written = this.declaration(type, namespace, extras)
    this.depth--
    return written
  }

  private declaration(type: Extract<AvroType, Name>, namespace: string, extras: Extras): object {
    return {
      type: type.type,
      name: type.name,
      ...(type.namespace === namespace ? {} : { namespace: type.namespace }),
      ...(type.doc === null ? {} : { doc: type.doc }),
      ...this.content(type),
      ...extras,
      ...(type.aliases.length === 0
        ? {}
        : {
            aliases: type.aliases.map((alias) => relative(alias, type.namespace, this.options.plainAliases !== true)),
          }),
    }
  }

  private content(type: Extract<AvroType, Name>): object {
    if (type.type === 'fixed') return { size: type.size }
    if (type.type === 'enum')
      return { symbols: type.symbols, ...(type.default === null ? {} : { default: type.default }) }
    return { fields: type.fields.map((field) => this.field(field, type.namespace)) }
  }

  private field(field: Field, namespace: string): object {
    return {
      name: field.name,
      type: this.type(field.type, namespace),
      ...(field.doc === null ? {} : { doc: field.doc }),
      ...(field.default === undefined ? {} : { default: field.default }),
      ...(field.order === 'ascending' ? {} : { order: field.order }),
      ...(field.aliases.length === 0 ? {} : { aliases: field.aliases }),
      ...this.extras(field.extras),
    }
  }

  private extras(extras: Extras): Extras {
    return this.options.sorted === true ? (sortKeys(extras) as Extras) : extras
  }
}

/**
 * Formats a name relative to the enclosing namespace. The short name is used if the namespaces match, unless it is a
 * built-in type name. A name without a namespace gets a leading dot if it would otherwise be ambiguous.
 */
function relative(name: Name, namespace: string, isAmbiguous: boolean): string {
  if (isAmbiguous && name.namespace === '' && namespace !== '') return `.${name.name}`
  return name.namespace === namespace && !isPrimitive(name.name) ? name.name : fullName(name)
}
