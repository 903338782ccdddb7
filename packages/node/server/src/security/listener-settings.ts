import type { NamedValue } from '@millrace/base'
import { BROKER_KEYS } from '@millrace/settings'
import type { Property } from '../properties.ts'

/** Reports a problem of a setting. The message includes the fix. */
export type Report = (key: string, message: string) => void

/** The settings of one listener. Listener-prefixed settings take precedence over node-wide ones. */
export class ListenerSettings {
  readonly name: string
  private readonly all: ReadonlyMap<string, Property>
  private readonly used: Set<string>

  /** Listener names in the keys of `all` must be in lower case. Every key that a lookup finds is added to `used`. */
  constructor(name: string, all: ReadonlyMap<string, Property>, used: Set<string>) {
    this.name = name
    this.all = all
    this.used = used
  }

  /** Returns a setting's value and the key under which it was found, or null if it is unset or empty. */
  find(key: string, mechanism?: string): NamedValue | null {
    for (const candidate of this.candidateKeys(key, mechanism)) {
      const value = this.all.get(candidate)?.value.trim()
      if (value === undefined) continue
      this.used.add(candidate)
      if (value !== '') return { key: candidate, value }
    }
    return null
  }

  /** Whether the key is set, even to an empty value. */
  has(key: string): boolean {
    return this.candidateKeys(key).some((candidate) => this.all.has(candidate))
  }

  /** Whether the key is set with this listener's prefix. */
  hasOwn(key: string): boolean {
    return this.all.has(this.ownKey(key))
  }

  text(key: string, mechanism?: string): string {
    return this.find(key, mechanism)?.value ?? BROKER_KEYS.get(key)?.default ?? ''
  }

  /** Returns the key with this listener's prefix. */
  ownKey(key: string, mechanism?: string): string {
    const own = `listener.name.${this.name.toLowerCase()}.`
    return mechanism === undefined ? `${own}${key}` : `${own}${mechanism.toLowerCase()}.${key}`
  }

  private candidateKeys(key: string, mechanism?: string): readonly string[] {
    const keys = [this.ownKey(key), key]
    return mechanism === undefined ? keys : [this.ownKey(key, mechanism), ...keys]
  }
}
