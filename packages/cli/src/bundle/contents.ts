import { errorMessage } from '@millrace/base'

interface Omission {
  readonly what: string
  readonly why: string
}

const NEVER_COLLECTED: readonly Omission[] = [
  {
    what: 'records, schemas, credentials, keys, environment variables, command lines and the heap',
    why: 'They are never collected.',
  },
  { what: 'the static settings of single listeners (listener.name.*)', why: 'They have credentials.' },
  { what: 'the log fields that are marked "(left out)"', why: 'They are not known to be safe to share.' },
  { what: 'CPU profiles of the console and the schema registry', why: 'They run in another process than the node.' },
]

/** The files of a debug bundle, and a list of the items that were not included. */
export class BundleContents {
  readonly files = new Map<string, string>()
  /** The items that are omitted deliberately. */
  readonly leftOut: Omission[] = [...NEVER_COLLECTED]
  /** The items that could not be collected. */
  readonly missing: Omission[] = []

  addJson(path: string, value: unknown): void {
    this.files.set(path, `${JSON.stringify(value, null, 2)}\n`)
  }

  addLines(path: string, lines: readonly string[]): void {
    if (lines.length > 0) this.files.set(path, `${lines.join('\n')}\n`)
  }

  /** Records that these items were omitted because they are not on an allowlist. */
  addUnlisted(what: string, names: Iterable<string>): void {
    const list = [...new Set(names)].join(', ')
    if (list !== '') this.leftOut.push({ what: `${what}: ${list}`, why: 'They are not known to be safe to share.' })
  }

  addMissing(what: string, error: unknown): void {
    this.missing.push({ what, why: errorMessage(error) })
  }

  /** Resolves with the result, or records the failure and resolves with null. */
  async attempt<T>(what: string, result: Promise<T>): Promise<T | null> {
    try {
      return await result
    } catch (error) {
      this.addMissing(what, error)
      return null
    }
  }
}
