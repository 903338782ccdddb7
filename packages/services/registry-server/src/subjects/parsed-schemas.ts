import { hash } from 'node:crypto'
import { BUDGETS } from '@millrace/base'
import { InvalidSchema, LANGUAGES, type ParsedSchema, type ResolvedReference } from '../languages/language.ts'
import { subjectOfReference } from './names.ts'
import type { SchemaIndex } from './schema-index.ts'
import { MAX_REFERENCES, type Reference, type StoredSchema, type Version } from './stored-schema.ts'
import type { Work } from './work.ts'

/** Canonical forms, which equivalent schemas share. */
export type Form = 'canonical' | 'normalized' | 'resolved'

/** Parses stored schemas together with their references, and keeps the results in an LRU cache. */
export class ParsedSchemas {
  private readonly index: SchemaIndex
  /** The LRU cache, with the most recently used schemas last. */
  private readonly recent = new Map<StoredSchema, { readonly parsed: ParsedSchema; readonly characters: number }>()
  private characters = 0
  private forms = noForms()
  private referenceGeneration = 0

  constructor(index: SchemaIndex) {
    this.index = index
  }

  /**
   * Parses a stored schema. Throws `InvalidSchema` if that fails, as it can for a schema that another registry wrote.
   */
  read(schema: StoredSchema): ParsedSchema {
    this.dropStaleEntries()
    const known = this.recent.get(schema)
    if (known !== undefined) {
      this.recent.delete(schema)
      this.recent.set(schema, known)
      return known.parsed
    }
    const references = this.resolveReferences(schema.context, schema.references)
    const parsed = LANGUAGES[schema.schemaType].parse(schema.schema, references)
    const characters = schema.schema.length + countCharacters(references)
    this.recent.set(schema, { parsed, characters })
    this.characters += characters
    for (const [oldest, { characters }] of this.recent) {
      if (this.characters <= BUDGETS.parsedSchemaCharacters) break
      this.recent.delete(oldest)
      this.characters -= characters
    }
    return parsed
  }

  /** Returns the hash of a schema's text in the given form, or null if the schema cannot be parsed. */
  *formHash(schema: StoredSchema, form: Form): Work<string | null> {
    this.dropStaleEntries()
    const known = this.forms[form].get(schema)
    if (known !== undefined) return known
    yield
    const found = this.readForm(schema, form)
    this.forms[form].set(schema, found)
    return found
  }

  private dropStaleEntries(): void {
    if (this.referenceGeneration === this.index.referenceGeneration) return
    this.referenceGeneration = this.index.referenceGeneration
    this.recent.clear()
    this.characters = 0
    this.forms = noForms()
  }

  private readForm(schema: StoredSchema, form: Form): string | null {
    try {
      return hashOfForm(this.read(schema), form)
    } catch (error) {
      if (error instanceof InvalidSchema) return null
      throw error
    }
  }

  /** Resolves references to their current targets. Throws `InvalidSchema` if one is missing. */
  resolveReferences(context: string, references: readonly Reference[]): readonly ResolvedReference[] {
    return this.resolve(context, references, new Map())
  }

  private resolve(
    context: string,
    references: readonly Reference[],
    known: Map<StoredSchema, readonly ResolvedReference[]>,
  ): readonly ResolvedReference[] {
    return references.map((reference) => {
      const { schema } = resolveTarget(this.index, context, reference)
      let further = known.get(schema)
      if (further === undefined) {
        if (known.size >= MAX_REFERENCES)
          throw new InvalidSchema(`the schema has more than ${MAX_REFERENCES} references, with those of its references`)
        // Store a placeholder to stop the recursion, because an import can create a cycle of references.
        known.set(schema, [])
        further = this.resolve(schema.context, schema.references, known)
        known.set(schema, further)
      }
      return { name: reference.name, schema: schema.schema, references: further }
    })
  }
}

function noForms(): Readonly<Record<Form, WeakMap<StoredSchema, string | null>>> {
  return { canonical: new WeakMap(), normalized: new WeakMap(), resolved: new WeakMap() }
}

/** Sums the sizes of the referenced schemas. A list of references that several schemas share counts once. */
function countCharacters(references: readonly ResolvedReference[], seen = new Set<unknown>()): number {
  if (seen.has(references)) return 0
  seen.add(references)
  return references.reduce((sum, { schema, references }) => sum + schema.length + countCharacters(references, seen), 0)
}

/** Hashes a schema's text in the given form. Returns null if the schema type lacks that form. */
export function hashOfForm(schema: ParsedSchema, form: Form): string | null {
  const text = form === 'resolved' ? schema.formatted(form) : schema[form]
  return text === null ? null : hash('sha256', text, 'base64')
}

export function resolveTarget(index: SchemaIndex, context: string, reference: Reference): Version {
  const target = index.referenced(subjectOfReference(reference.subject, context), reference.version)
  if (target === null) throw new InvalidSchema(missing(reference))
  return target
}

/** Returns the error message for a missing reference. */
export function missing({ name, subject, version }: Reference): string {
  return `the reference ${name} needs ${version === -1 ? 'a version' : `version ${version}`} of subject '${subject}', which doesn't exist`
}
