import type { FastifyRequest } from 'fastify'
import { LANGUAGES, type SchemaType } from '../languages/language.ts'
import { validateMetadata, validateRuleSet } from '../subjects/contract.ts'
import type { GivenSchema } from '../subjects/draft.ts'
import { plainSubject } from '../subjects/names.ts'
import { restErrors, RestError } from '../subjects/rest-error.ts'
import { validateReferences, HIGHEST_ID } from '../subjects/stored-schema.ts'

/** The maximum number of names, versions or ids in one response. */
const MAX_LISTED = 20_000

type Members = Readonly<Record<string, unknown>>

/** The parameters in a request's URL. */
export class Parameters {
  private readonly path: Readonly<Record<string, string>>
  private readonly query: Readonly<Record<string, string | readonly string[] | undefined>>

  constructor({ params, query }: FastifyRequest) {
    this.path = params as Readonly<Record<string, string>>
    this.query = query as Readonly<Record<string, string | readonly string[] | undefined>>
  }

  get subject(): string {
    return plainSubject(this.path['subject'] ?? '')
  }

  /** The version in the path. -1 is a synonym for `latest`. */
  get version(): number | 'latest' {
    const text = this.path['version'] ?? ''
    if (text === 'latest' || text === '-1') return 'latest'
    if (!isId(text)) throw restErrors.invalidVersion(text)
    return Number(text)
  }

  get id(): number {
    const text = this.path['id'] ?? ''
    if (!isId(text)) throw restErrors.noSchema(text)
    return Number(text)
  }

  inPath(name: string): string {
    return this.path[name] ?? ''
  }

  flag(name: string): boolean {
    return this.text(name).toLowerCase() === 'true'
  }

  text(name: string): string {
    return this.texts(name)[0] ?? ''
  }

  texts(name: string): readonly string[] {
    return [this.query[name] ?? []].flat()
  }

  /** Returns the slice of the list selected by the `offset` and `limit` parameters. */
  page<T>(list: readonly T[], max = MAX_LISTED): readonly T[] {
    const [offset, limit] = ['offset', 'limit'].map((name) => this.integer(name)) as [number, number]
    const first = Math.max(0, offset)
    return list.slice(first, first + (limit > 0 ? Math.min(limit, max) : max))
  }

  private integer(name: string): number {
    const text = this.text(name)
    if (!/^-?\d{0,15}$/.test(text)) throw new RestError(404, 404, `${name} must be a number, not '${text}'.`)
    return Number(text)
  }
}

function isId(text: string): boolean {
  return /^\d{1,10}$/.test(text) && Number(text) >= 1 && Number(text) <= HIGHEST_ID
}

export function readBody({ body }: FastifyRequest): Members {
  if (typeof body === 'object' && body !== null && !Array.isArray(body)) return body as Members
  throw new RestError(422, 422, 'The request body must be a JSON object.')
}

export function givenSchema(body: Members): GivenSchema {
  const { schemaType, schema, references, metadata, ruleSet } = body
  for (const tags of ['schemaTagsToAdd', 'schemaTagsToRemove'])
    if (body[tags])
      throw restErrors.invalidSchema(`${tags} is not supported: write the tags into the schema or its metadata.`)
  const type = schemaType || 'AVRO'
  if (typeof type !== 'string' || !Object.hasOwn(LANGUAGES, type))
    throw restErrors.invalidSchema(
      `Invalid schema type ${String(schemaType)}. Use one of ${Object.keys(LANGUAGES).join(', ')}.`,
    )
  if (typeof schema !== 'string') throw restErrors.invalidSchema('Empty schema')
  return {
    schemaType: type as SchemaType,
    schema,
    references: validateReferences(references ?? []),
    metadata: validateMetadata(metadata),
    ruleSet: validateRuleSet(ruleSet),
    isImported: chosenNumber(body, 'id') !== null,
  }
}

/** Reads a client-chosen ID or version. Returns null for 0 or -1, which leave the choice to the registry. */
export function chosenNumber(body: Members, name: string): number | null {
  const value = body[name] ?? -1
  if (!Number.isSafeInteger(value) || (value as number) > HIGHEST_ID)
    throw restErrors.invalidSchema(`The ${name} ${JSON.stringify(value)} is not a number up to ${HIGHEST_ID}.`)
  return (value as number) <= 0 ? null : (value as number)
}
