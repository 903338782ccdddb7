import type { Properties } from '@millrace/connect'
import { EVENT_KEYS, type EventConfig } from '../src/index.ts'

/** Parses the settings from text. This is a simplified version of the worker's parser. */
export function parsed(properties: Properties): EventConfig {
  const values = Object.entries(EVENT_KEYS).map(([name, key]) => {
    const text = properties[name]
    if (text === undefined) return [name, 'default' in key ? key.default : undefined]
    if (key.type === 'LIST') return [name, text.split(',').map((item) => item.trim())]
    return [name, key.type === 'BOOLEAN' ? text === 'true' : key.type === 'INT' ? Number(text) : text]
  })
  return Object.fromEntries(values) as EventConfig
}
