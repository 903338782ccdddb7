import { RegistryError, SchemaError } from './errors.ts'
import { LoadingCache } from './loading-cache.ts'
import type { RegistryHttp } from './registry-http.ts'
import type { SchemaKey } from './wire-format.ts'

export type SchemaType = 'AVRO' | 'PROTOBUF' | 'JSON'

/**
 * A reference to another schema. `name` is the full name of an Avro type, the path of an imported .proto file, or the
 * URI of a `$ref`.
 */
export interface SchemaReference {
  readonly name: string
  /** The subject under which the referenced schema is registered. Default: `name`. */
  readonly subject?: string
  /** The version of the referenced subject. Default: the latest. */
  readonly version?: number
  /** The schema itself. It is registered together with the schema that uses it. */
  readonly schema?: string | object
  /** The schemas that `schema` refers to in turn. Default: none. */
  readonly references?: readonly SchemaReference[]
}

/** A schema with all its references resolved. */
export interface Schema {
  readonly type: SchemaType
  readonly text: string
  readonly references: readonly { readonly name: string; readonly schema: Schema }[]
}

export interface NewSchema {
  readonly type: SchemaType
  readonly schema: string | object
  readonly references?: readonly SchemaReference[] | undefined
}

/** A reference that is pinned to a subject and version. */
export interface Pin {
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** A schema as the registry returns it. The type is omitted for Avro. */
export interface Stored {
  readonly id: number
  readonly subject: string
  readonly version: number
  readonly schema: string
  readonly schemaType?: SchemaType
  readonly references?: readonly Pin[] | null
}

/**
 * Reads and registers schemas. Lookups by ID are cached, because an ID always means the same schema. Lookups by version
 * are not cached, because version numbers restart at 1 after a subject is deleted.
 */
export class Schemas {
  private readonly http: RegistryHttp
  private readonly byId = new LoadingCache<string, Schema>()

  constructor(http: RegistryHttp) {
    this.http = http
  }

  /**
   * Fetches a schema by ID or GUID. A GUID is globally unique, but an ID is unique only within a schema context, which
   * is taken from `subject`. If `subject` has no context prefix, the registry searches for a context in which that
   * subject uses the ID.
   */
  withId(id: SchemaKey, subject = ''): Promise<Schema> {
    const read = (path: string): Promise<Stored> =>
      this.http.request<Stored>(`cannot read schema ${id}`, 'GET', `/schemas/${path}`, undefined, 'schema')
    if (typeof id !== 'number' || subject === '') {
      const path = typeof id === 'number' ? `ids/${id}` : `guids/${encodeURIComponent(id)}?referenceFormat=qualified`
      return this.byId.load(`${id}`, async () => this.complete(await read(path), ''))
    }
    const context = subjectContext(subject)
    return this.byId.load(`${id} ${context || subject}`, async () => {
      const stored = await read(`ids/${id}?subject=${encodeURIComponent(subject)}`).catch((error: unknown) => {
        // Retry without the subject. Some registries return 404 if the ID is registered under a different subject. That
        // happens with dead letters, which keep the schema ID from their original topic.
        if (context === '' && error instanceof RegistryError && error.status === 404) return read(`ids/${id}`)
        throw error
      })
      return this.complete(stored, context || ((stored as Partial<Stored>).subject ?? ''))
    })
  }

  async latest(subject: string): Promise<{ readonly id: number; readonly schema: Schema }> {
    const stored = await this.version(subject, 'latest')
    return { id: stored.id, schema: await this.complete(stored, subject) }
  }

  /** Returns a schema's ID, registering the schema first if it is new and `register` is true. */
  async resolveId(subject: string, schema: NewSchema, register: boolean): Promise<number> {
    if (!register) return (await this.find(subject, schema)).id
    const what = `cannot register the schema of ${subject}`
    const path = `/subjects/${encodeURIComponent(subject)}/versions`
    const body = await this.request(subject, schema, true)
    return (await this.http.request<{ id: number }>(what, 'POST', path, body, 'id')).id
  }

  /** The version of the subject that has this schema. */
  async find(subject: string, schema: NewSchema): Promise<Stored> {
    const what = `cannot find the schema of ${subject}`
    const body = await this.request(subject, schema, false)
    return this.http.request<Stored>(what, 'POST', `/subjects/${encodeURIComponent(subject)}`, body, 'id')
  }

  /**
   * Sets each reference without a version to the latest version of its subject, so that later requests all use the same
   * version. `owner` is the subject of `schema`.
   */
  async pinReferences(schema: NewSchema, owner: string): Promise<NewSchema> {
    const pin = (references: readonly SchemaReference[] | undefined, owner: string): Promise<SchemaReference[]> =>
      Promise.all(
        (references ?? []).map(async (reference) => {
          const subject = qualifySubject(owner, reference.subject ?? reference.name)
          if (reference.schema !== undefined)
            return { ...reference, references: await pin(reference.references, subject) }
          return { ...reference, version: reference.version ?? (await this.version(subject, 'latest')).version }
        }),
      )
    return { ...schema, references: await pin(schema.references, owner) }
  }

  /** Loads the texts of a schema's references, without registering anything. */
  async resolve({ type, schema, references = [] }: NewSchema, owner = ''): Promise<Schema> {
    const resolved = references.map(async ({ name, subject = name, version, schema, references }) => ({
      name,
      schema:
        schema === undefined
          ? await this.complete(
              await this.version(qualifySubject(owner, subject), version ?? 'latest'),
              qualifySubject(owner, subject),
            )
          : await this.resolve({ type, schema, references }, qualifySubject(owner, subject)),
    }))
    return { type, text: schemaText(schema), references: await Promise.all(resolved) }
  }

  /** The body of a request that registers a schema or looks it up. */
  async request(owner: string, { type, schema, references = [] }: NewSchema, register: boolean): Promise<object> {
    const pins: Pin[] = []
    for (const reference of references) pins.push(await this.pin(owner, type, reference, register))
    return { schema: schemaText(schema), schemaType: type, ...(pins.length === 0 ? {} : { references: pins }) }
  }

  private async pin(owner: string, type: SchemaType, reference: SchemaReference, register: boolean): Promise<Pin> {
    const { name, subject = name, schema, references } = reference
    const qualified = qualifySubject(owner, subject)
    if (schema === undefined)
      return { name, subject, version: reference.version ?? (await this.version(qualified, 'latest')).version }
    const used = { type, schema, references }
    if (register) await this.resolveId(qualified, used, true)
    return { name, subject, version: (await this.find(qualified, used)).version }
  }

  private version(subject: string, version: number | 'latest'): Promise<Stored> {
    const path = `/subjects/${encodeURIComponent(subject)}/versions/${version}`
    // Include deleted versions, because other schemas may still refer to them.
    const deleted = version === 'latest' ? '' : '?deleted=true'
    return this.http.request<Stored>(
      `cannot read version ${version} of ${subject}`,
      'GET',
      path + deleted,
      undefined,
      'schema',
    )
  }

  /**
   * Loads the direct and indirect references of the schema `root`, fetching each only once. `owner` is the subject of
   * `root`.
   */
  private async complete(root: Stored, owner: string): Promise<Schema> {
    const versions = new Map<string, Stored | null>()
    const read = async (stored: Stored, owner: string): Promise<void> => {
      const reads = referencePins(stored, owner).map(async ({ key, subject, version }) => {
        if (versions.has(key)) return
        versions.set(key, null)
        const used = await this.version(subject, version)
        versions.set(key, used)
        await read(used, subject)
      })
      await Promise.all(reads)
    }
    await read(root, owner)
    return linkReferences(root, owner, versions as ReadonlyMap<string, Stored>)
  }
}

/** Returns a subject's context prefix, such as `:.eu:` for `:.eu:orders`, or an empty string if it has none. */
function subjectContext(subject: string): string {
  return /^:\.[^:]*:/.exec(subject)?.[0] ?? ''
}

/** Prefixes a referenced subject with the schema context of `owner`, unless it already has a context. */
function qualifySubject(owner: string, subject: string): string {
  return subjectContext(subject) === '' ? subjectContext(owner) + subject : subject
}

function referencePins({ references }: Stored, owner: string): readonly (Pin & { readonly key: string })[] {
  return (references ?? []).map(({ name, subject: written, version }) => {
    const subject = qualifySubject(owner, written)
    return { name, subject, version, key: `version ${version} of ${subject}` }
  })
}

/** Links a schema to its references, which must already be loaded into `versions`. */
function linkReferences(root: Stored, owner: string, versions: ReadonlyMap<string, Stored>): Schema {
  const known = new Map<string, Schema | null>()
  const link = (stored: Stored, owner: string): Schema => {
    const references = referencePins(stored, owner).map(({ name, subject, key }) => {
      if (!known.has(key)) known.set(key, null).set(key, link(versions.get(key) as Stored, subject))
      const schema = known.get(key) ?? null
      if (schema !== null) return { name, schema }
      throw new SchemaError(
        `${key} refers to itself through its references`,
        'Check whether one of their subjects was deleted permanently and recreated.',
      )
    })
    return { type: stored.schemaType ?? 'AVRO', text: stored.schema, references }
  }
  return link(root, owner)
}

/**
 * Returns a schema's text, without the byte order mark that Windows editors may add. With the mark, the text would
 * count as a different schema.
 */
function schemaText(schema: string | object): string {
  return typeof schema === 'string' ? schema.replace(/^\uFEFF/, '') : JSON.stringify(schema)
}

export function parseJson({ text }: Schema): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw new SchemaError(`the JSON schema is not JSON: ${(error as Error).message}`, 'Correct the schema.', error)
  }
}
