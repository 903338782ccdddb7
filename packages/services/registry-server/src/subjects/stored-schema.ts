import { hash } from 'node:crypto'
import type { SchemaType } from '../languages/language.ts'
import { type Contract, type Metadata, partsOfContract, type RuleSet } from './contract.ts'
import { restErrors } from './rest-error.ts'

/** The maximum number of references per schema, including transitive references. */
export const MAX_REFERENCES = 1000

/** The highest schema ID that fits the four bytes of the wire format. */
export const HIGHEST_ID = 2 ** 31 - 1

export interface Reference {
  /** The name that the referring schema uses: a type name, file name or URL. */
  readonly name: string
  readonly subject: string
  readonly version: number
}

export interface SchemaContent extends Contract {
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: readonly Reference[]
  readonly metadata: Metadata | null
  readonly ruleSet: RuleSet | null
}

/** A schema and its ID. All versions with the same content share one `StoredSchema`. */
export interface StoredSchema extends SchemaContent {
  readonly id: number
  readonly context: string
  /** An identifier derived from the content, and therefore the same in all registries. */
  readonly guid: string
  readonly identity: string
}

/** A version that is to be written. */
export interface NewVersion {
  readonly subject: string
  readonly version: number
  readonly schema: StoredSchema
  readonly deleted: boolean
  /**
   * Set on soft deletion if all references to this version were written after the version itself. That order proves
   * that they do not point to an earlier schema with the same subject and version number. The flag is needed because a
   * soft deletion rewrites the version's record, so the offsets no longer show the order.
   */
  readonly isMeant?: boolean
}

export interface Version extends NewVersion {
  /** The offset of the version's record in `_schemas`. */
  readonly offset: number
}

/** Throws if the value is not a valid list of references. */
export function validateReferences(value: unknown): readonly Reference[] {
  if (!Array.isArray(value)) throw restErrors.invalidSchema('The references must be a list.')
  if (value.length > MAX_REFERENCES)
    throw restErrors.invalidSchema(
      `The schema has ${value.length} references, but at most ${MAX_REFERENCES} are allowed.`,
    )
  return value.map((reference: Partial<Reference> | null) => {
    const { name, subject, version } = reference ?? {}
    if (typeof name !== 'string' || typeof subject !== 'string' || !Number.isSafeInteger(version))
      throw restErrors.invalidSchema(
        `The reference ${JSON.stringify(reference)} needs a name, a subject and a version.`,
      )
    return { name, subject, version: version as number }
  })
}

/**
 * Computes the key by which schemas are deduplicated. Unlike the GUID, it cannot be forged, and it includes the schema
 * type.
 */
export function computeIdentity(content: SchemaContent): string {
  const { schemaType, schema } = content
  const references = content.references.map(({ name, subject, version }) => [name, subject, version])
  const parts = [schemaType, schema, references, partsOfContract(content)]
  return hash('sha256', JSON.stringify(parts), 'base64')
}

/** Computes a schema's GUID as Confluent's clients do. */
function computeGuid(content: SchemaContent): string {
  const references = content.references.flatMap(({ name, subject, version }) => {
    const number = Buffer.alloc(4)
    number.writeInt32BE(version)
    return [Buffer.from(name + subject), number]
  })
  const contract = partsOfContract(content).join('')
  const whole =
    references.length === 0
      ? content.schema + contract
      : Buffer.concat([Buffer.from(content.schema), ...references, Buffer.from(contract)])
  return hash('md5', whole, 'hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

export function storedSchema(context: string, id: number, content: SchemaContent): StoredSchema {
  const { schemaType, schema, references, metadata, ruleSet } = content
  const [guid, identity] = [computeGuid(content), computeIdentity(content)]
  return { id, context, guid, identity, schemaType, schema, references, metadata, ruleSet }
}
