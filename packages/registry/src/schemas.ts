import { SchemaError } from './errors.ts'
import { Loaded } from './loaded.ts'
import type { RegistryHttp } from './registry-http.ts'
import type { SchemaKey } from './wire-format.ts'

export type SchemaType = 'AVRO' | 'PROTOBUF' | 'JSON'

/** A schema that another one uses, under the name that it has there: the full name of an Avro type, the path of an imported .proto file, or the URI of a `$ref`. */
export interface SchemaReference {
  readonly name: string
  /** Where the registry keeps it. Default: `name`. */
  readonly subject?: string
  /** Default: the latest. */
  readonly version?: number
  /** The schema itself. It is registered together with the schema that uses it. */
  readonly schema?: string | object
  readonly references?: readonly SchemaReference[]
}

/** A schema with all that it refers to. */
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

/** The place of a schema in the registry. */
export interface Pin {
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** A schema as the registry returns it. Avro's type is left out. */
export interface Stored {
  readonly id: number
  readonly subject: string
  readonly version: number
  readonly schema: string
  readonly schemaType?: SchemaType
  readonly references?: readonly Pin[] | null
}

/** Reads and registers schemas. What an id means is kept, because it never changes. Versions are not: a subject that was deleted begins at 1 again. */
export class Schemas {
  private readonly http: RegistryHttp
  private readonly byId = new Loaded<SchemaKey, Schema>()

  constructor(http: RegistryHttp) {
    this.http = http
  }

  withId(id: SchemaKey): Promise<Schema> {
    return this.byId.load(id, async () => {
      const path = `/schemas/${typeof id === 'number' ? 'ids' : 'guids'}/${encodeURIComponent(id)}`
      const stored = await this.http.request<Stored>(`cannot read schema ${id}`, 'GET', path, undefined, 'schema')
      return this.complete(stored)
    })
  }

  async latest(subject: string): Promise<{ readonly id: number; readonly schema: Schema }> {
    const stored = await this.version(subject, 'latest')
    return { id: stored.id, schema: await this.complete(stored) }
  }

  /** Registers a schema, or with `register: false` finds the id that it has. Registering one that exists returns its id. */
  async idOf(subject: string, schema: NewSchema, register: boolean): Promise<number> {
    if (!register) return (await this.find(subject, schema)).id
    const what = `cannot register the schema of ${subject}`
    const path = `/subjects/${encodeURIComponent(subject)}/versions`
    const body = await this.request(schema, true)
    return (await this.http.request<{ id: number }>(what, 'POST', path, body, 'id')).id
  }

  /** The version of the subject that has this schema. */
  async find(subject: string, schema: NewSchema): Promise<Stored> {
    const what = `cannot find the schema of ${subject}`
    const body = await this.request(schema, false)
    return this.http.request<Stored>(what, 'POST', `/subjects/${encodeURIComponent(subject)}`, body, 'id')
  }

  /** The schema with the texts of its references, without registering any. */
  async resolve({ type, schema, references = [] }: NewSchema): Promise<Schema> {
    const resolved = references.map(async ({ name, subject = name, version, schema, references }) => ({
      name,
      schema:
        schema === undefined
          ? await this.complete(await this.version(subject, version ?? 'latest'))
          : await this.resolve({ type, schema, references }),
    }))
    return { type, text: textOf(schema), references: await Promise.all(resolved) }
  }

  /** The body of a request that registers a schema or asks about it. */
  async request({ type, schema, references = [] }: NewSchema, register: boolean): Promise<object> {
    const pins: Pin[] = []
    for (const reference of references) pins.push(await this.pin(type, reference, register))
    return { schema: textOf(schema), schemaType: type, ...(pins.length === 0 ? {} : { references: pins }) }
  }

  private async pin(type: SchemaType, reference: SchemaReference, register: boolean): Promise<Pin> {
    const { name, subject = name, schema, references } = reference
    if (schema === undefined)
      return { name, subject, version: reference.version ?? (await this.version(subject, 'latest')).version }
    const used = { type, schema, references }
    if (register) await this.idOf(subject, used, true)
    return { name, subject, version: (await this.find(subject, used)).version }
  }

  private version(subject: string, version: number | 'latest'): Promise<Stored> {
    const path = `/subjects/${encodeURIComponent(subject)}/versions/${version}`
    // A schema that was deleted may still be in use by others.
    const deleted = version === 'latest' ? '' : '?deleted=true'
    return this.http.request<Stored>(
      `cannot read version ${version} of ${subject}`,
      'GET',
      path + deleted,
      undefined,
      'schema',
    )
  }

  /** `versions` has the references that were read for the same schema, so that each is read once. */
  private async complete(
    { schema, schemaType = 'AVRO', references }: Stored,
    versions = new Loaded<string, Schema>(),
  ): Promise<Schema> {
    const resolved = (references ?? []).map(async ({ name, subject, version }) => ({
      name,
      schema: await versions.load(`${version} ${subject}`, async () =>
        this.complete(await this.version(subject, version), versions),
      ),
    }))
    return { type: schemaType, text: schema, references: await Promise.all(resolved) }
  }
}

/** A file from Windows may begin with a byte order mark, which would make it another schema. */
function textOf(schema: string | object): string {
  return typeof schema === 'string' ? schema.replace(/^\uFEFF/, '') : JSON.stringify(schema)
}

/** The JSON of a JSON schema. */
export function parseJson({ text }: Schema): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw new SchemaError(`the JSON schema is not JSON: ${(error as Error).message}`, 'Correct the schema.', error)
  }
}
