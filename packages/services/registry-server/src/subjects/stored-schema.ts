import { hash } from 'node:crypto'
import type { SchemaType } from '../languages/language.ts'
import { type Contract, type Metadata, partsOfContract, type RuleSet } from './contract.ts'
import { restErrors } from './rest-error.ts'

/** The maximum per schema, including transitive references. */
export const MAX_REFERENCES = 1000

/** Clients write the id into each record with four bytes. */
export const HIGHEST_ID = 2 ** 31 - 1

export interface Reference {
  /** What the schema calls it: a type, a file or a URL. */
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

/** A schema with its id, which all versions with the same content share. */
export interface StoredSchema extends SchemaContent {
  readonly id: number
  readonly context: string
  /** The same in all registries, because it is derived from the content. */
  readonly guid: string
  readonly identity: string
}

/** A version that is to be written. */
export interface NewVersion {
  readonly subject: string
  readonly version: number
  readonly schema: StoredSchema
  readonly deleted: boolean
  /** Whether all references to it resolve to this one, although its record was rewritten after theirs. */
  readonly isMeant?: boolean
}

export interface Version extends NewVersion {
  /** The offset of its record. */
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

/** Schemas with the same identity are the same. Unlike the guid it can't be forged, and it distinguishes the languages. */
export function computeIdentity(content: SchemaContent): string {
  const { schemaType, schema } = content
  const references = content.references.map(({ name, subject, version }) => [name, subject, version])
  const parts = [schemaType, schema, references, partsOfContract(content)]
  return hash('sha256', JSON.stringify(parts), 'base64')
}

/** As Confluent's clients compute it. */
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
