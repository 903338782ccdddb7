import { getHeapStatistics } from 'node:v8'
import type { SchemaType } from '@millrace/registry'
import { loadInspector, type SchemaInspector } from '@millrace/registry/internal'
import type { FullSchema, SchemaLookup, StoredSchema } from '@millrace/registry-server'

/** A generous estimate of the memory that a compiled schema takes. */
const SIZE = { baseBytes: 100_000, bytesPerCharacter: 200 }
const TYPES: readonly SchemaType[] = ['AVRO', 'PROTOBUF', 'JSON']

/** A schema whose functions are compiled on first use. Each is null if the schema cannot be compiled. */
export class CompiledSchema {
  /** The size of the schema with its references. */
  readonly characters: number
  private readonly source: { readonly schema: FullSchema; readonly inspector: SchemaInspector } | null
  private decode: ReturnType<SchemaInspector['decoder']> | null | undefined
  private names: ReturnType<SchemaInspector['recordNames']> | null | undefined

  constructor(source: CompiledSchema['source'], characters: number) {
    this.source = source
    this.characters = characters
  }

  get decoder(): ReturnType<SchemaInspector['decoder']> | null {
    if (this.decode === undefined) this.decode = orNull(() => this.source?.inspector.decoder(this.source.schema))
    return this.decode
  }

  get recordNames(): ReturnType<SchemaInspector['recordNames']> | null {
    if (this.names === undefined) this.names = orNull(() => this.source?.inspector.recordNames(this.source.schema))
    return this.names
  }
}

/** Keeps the most recently used schemas, in at most a quarter of the heap. */
export class CompiledSchemas {
  private readonly lookup: SchemaLookup
  private readonly maxBytes = getHeapStatistics().heap_size_limit / 4
  /** The schemas, least recently used first. */
  private readonly recent = new Map<StoredSchema, CompiledSchema>()
  private readonly inspectors = new Map<SchemaType, SchemaInspector>()
  private loading: Promise<unknown> | null = null
  private bytes = 0

  constructor(lookup: SchemaLookup) {
    this.lookup = lookup
  }

  /** Loads the libraries of the schema languages. Await it before using a compiled schema. */
  load(): Promise<unknown> {
    return (this.loading ??= Promise.all(
      TYPES.map(async (type) => this.inspectors.set(type, await loadInspector(type))),
    ))
  }

  get(stored: StoredSchema): CompiledSchema {
    const { recent } = this
    const compiled = recent.get(stored) ?? this.create(stored)
    recent.delete(stored)
    recent.set(stored, compiled)
    return compiled
  }

  /**
   * Drops a schema whose use was interrupted, if that can have damaged it. Protobuf builds its classes while it
   * decodes, and a half-built one fails on valid records. The other decoders are complete before their first use.
   */
  interrupted(stored: StoredSchema): void {
    if (stored.schemaType === 'PROTOBUF') this.drop(stored)
  }

  clear(): void {
    this.recent.clear()
    this.bytes = 0
  }

  private create(stored: StoredSchema): CompiledSchema {
    const resolved = orNull(() => this.lookup.resolve(stored))
    const inspector = this.inspectors.get(stored.schemaType) as SchemaInspector
    const compiled = new CompiledSchema(resolved && { schema: resolved.schema, inspector }, resolved?.characters ?? 0)
    this.bytes += sizeOf(compiled)
    for (const oldest of this.recent.keys()) {
      if (this.bytes <= this.maxBytes) break
      this.drop(oldest)
    }
    return compiled
  }

  private drop(stored: StoredSchema): void {
    const compiled = this.recent.get(stored)
    this.recent.delete(stored)
    if (compiled !== undefined) this.bytes -= sizeOf(compiled)
  }
}

function sizeOf({ characters }: CompiledSchema): number {
  return SIZE.baseBytes + characters * SIZE.bytesPerCharacter
}

function orNull<T>(create: () => T | undefined): T | null {
  try {
    return create() ?? null
  } catch {
    return null
  }
}
