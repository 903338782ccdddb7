import type { NamedValue } from '@millrace/base'
import { BROKER_KEYS } from '@millrace/settings'
import type { Property } from '../properties.ts'

/** Reports a problem of a setting. The message includes the fix. */
export type Report = (key: string, message: string) => void

/** The settings as one listener sees them: its own ones come before those of the whole node. */
export class ListenerSettings {
  readonly name: string
  private readonly all: ReadonlyMap<string, Property>
  private readonly used: Set<string>

  /** The keys of `all` with a listener have its name in lower case. Those that are found are added to `used`. */
  constructor(name: string, all: ReadonlyMap<string, Property>, used: Set<string>) {
    this.name = name
    this.all = all
    this.used = used
  }

  /** The value with the key under which it was found; null if none is set. An empty value is treated as unset. */
  find(key: string, mechanism?: string): NamedValue | null {
    for (const candidate of this.candidateKeys(key, mechanism)) {
      const value = this.all.get(candidate)?.value.trim()
      if (value === undefined) continue
      this.used.add(candidate)
      if (value !== '') return { key: candidate, value }
    }
    return null
  }

  /** Whether the key is set, be it to an empty value. */
  has(key: string): boolean {
    return this.candidateKeys(key).some((candidate) => this.all.has(candidate))
  }

  /** Whether this listener alone has the setting. */
  hasOwn(key: string): boolean {
    return this.all.has(this.ownKey(key))
  }

  text(key: string, mechanism?: string): string {
    return this.find(key, mechanism)?.value ?? BROKER_KEYS.get(key)?.default ?? ''
  }

  /** The key that belongs to this listener alone. */
  ownKey(key: string, mechanism?: string): string {
    const own = `listener.name.${this.name.toLowerCase()}.`
    return mechanism === undefined ? `${own}${key}` : `${own}${mechanism.toLowerCase()}.${key}`
  }

  private candidateKeys(key: string, mechanism?: string): readonly string[] {
    const keys = [this.ownKey(key), key]
    return mechanism === undefined ? keys : [this.ownKey(key, mechanism), ...keys]
  }
}
