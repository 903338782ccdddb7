// Everything that a registry reports about its schemas and settings.
import { isDeepStrictEqual } from 'node:util'
import { request } from './registries.ts'
import type { SubjectModel } from './subject-writer.ts'

interface ListedSchema {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schema: string
  readonly deleted?: boolean
}

/** A registry's responses, keyed by request. Each schema has its own entry. */
export type Contents = ReadonlyMap<string, unknown>

const PAGE = 500

export async function readContents(url: string): Promise<Contents> {
  const contents = new Map<string, unknown>()
  const poll = async (path: string): Promise<unknown> => {
    const { body } = await request(url + path, 'GET')
    contents.set(path, body)
    return body
  }
  for (const path of ['/contexts', '/config', '/mode', '/readyz']) await poll(path)
  for (const subject of (await poll('/subjects?deleted=true')) as readonly string[])
    for (const setting of ['config', 'mode']) await poll(`/${setting}/${subject}`)
  for (let page: readonly ListedSchema[] = [], offset = 0; offset === 0 || page.length > 0; offset += PAGE) {
    const path = `/schemas?subjectPrefix=:*:&deleted=true&offset=${offset}&limit=${PAGE}`
    page = (await request(url + path, 'GET')).body as readonly ListedSchema[]
    for (const schema of page) contents.set(versionKey(schema.subject, schema.version), schema)
  }
  return contents
}

export function differences(some: Contents, others: Contents): string[] {
  return [...new Set([...some.keys(), ...others.keys()])]
    .filter((key) => !isDeepStrictEqual(some.get(key), others.get(key)))
    .map((key) => `${key}: ${JSON.stringify(others.get(key))} instead of ${JSON.stringify(some.get(key))}`)
}

/** Describes how a registry's contents differ from the changes that were acknowledged for a subject. */
export function missing({ subject, versions, level }: SubjectModel, contents: Contents): string[] {
  const expected = new Map<string, unknown>(
    [...versions].map(([version, { id, isDeleted }]) => [versionKey(subject, version), { id, isDeleted }]),
  )
  const found = new Map<string, unknown>()
  for (const [key, value] of contents)
    if (key.startsWith(versionKey(subject, ''))) {
      const { id, deleted = false } = value as ListedSchema
      found.set(key, { id, isDeleted: deleted })
    }
  if (versions.size > 0) {
    const path = `/config/${subject}`
    expected.set(path, level ?? undefined)
    found.set(path, (contents.get(path) as { readonly compatibilityLevel?: string } | undefined)?.compatibilityLevel)
  }
  return differences(expected, found)
}

function versionKey(subject: string, version: number | ''): string {
  return `${subject} version ${version}`
}
