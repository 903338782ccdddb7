import type { SchemaType } from '../languages/language.ts'
import type { OpenRegistryLog, RegistryLog } from '../topic/registry-log.ts'
import { DEFAULT_CONTEXT, writeSubject } from './names.ts'
import { resolveTarget } from './parsed-schemas.ts'
import { withoutAlias } from './settings.ts'
import { RegistryState } from './state.ts'
import type { StoredSchema } from './stored-schema.ts'

/** A schema with the schemas that it refers to. */
export interface FullSchema {
  readonly type: SchemaType
  readonly text: string
  readonly references: readonly { readonly name: string; readonly schema: FullSchema }[]
}

/** A read-only copy of a registry's schemas, for checking the schema IDs of records. */
export class SchemaLookup {
  private readonly state = new RegistryState(() => {})

  /** Starts to follow the log. `removed` is called when a schema may have left a subject, or changed its meaning. */
  follow(open: OpenRegistryLog, removed: () => void): Promise<RegistryLog> {
    const { state } = this
    return open(
      (record) => {
        const { key, value } = record
        const { count, referenceGeneration } = state.schemas
        state.apply(record)
        const hasAdded = state.schemas.count > count && state.schemas.referenceGeneration === referenceGeneration
        if (key.keytype !== 'NOOP' && (value === null || !hasAdded)) removed()
      },
      state.markBroken,
      () => {
        state.restart()
        removed()
      },
    )
  }

  /** Returns the schemas with this ID or GUID, that of the default context first. Each context has its own IDs. */
  candidates(key: number | string): readonly StoredSchema[] {
    const { schemas } = this.state
    if (typeof key === 'string') return schemas.findByGuid(key)
    const contexts = [DEFAULT_CONTEXT, ...schemas.contextNames.filter((name) => name !== DEFAULT_CONTEXT)]
    return contexts.flatMap((context) => schemas.findById(context, key) ?? [])
  }

  /** Whether the subject of this name in the schema's context has the schema. A soft-deleted version counts. */
  isRegistered(schema: StoredSchema, name: string): boolean {
    const subject = withoutAlias(this.state, writeSubject({ context: schema.context, name }))
    return this.state.schemas.usesOf(schema).some((version) => version.subject === subject)
  }

  /** Resolves a schema's references, and counts the characters of all. Throws `InvalidSchema` if one is missing. */
  resolve(root: StoredSchema): { readonly schema: FullSchema; readonly characters: number } {
    const known = new Map<StoredSchema, FullSchema>()
    let characters = 0
    const full = (stored: StoredSchema): FullSchema => {
      let schema = known.get(stored)
      if (schema !== undefined) return schema
      characters += stored.schema.length
      // The entry without references stops the recursion, because an import can create a cycle.
      schema = { type: stored.schemaType, text: stored.schema, references: [] }
      known.set(stored, schema)
      const references = stored.references.map((reference) => ({
        name: reference.name,
        schema: full(resolveTarget(this.state.schemas, stored.context, reference).schema),
      }))
      known.set(stored, (schema = { ...schema, references }))
      return schema
    }
    return { schema: full(root), characters }
  }
}
