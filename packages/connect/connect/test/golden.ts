import { readFileSync } from 'node:fs'
import type { Properties } from '../src/connector.ts'

/** The output of golden/Golden.java. Its JSON texts are exactly what Kafka Connect wrote. */
export interface Golden {
  readonly values: readonly {
    readonly name: string
    readonly with: string | null
    readonly without: string | null
    readonly numeric: string | null
    readonly nulls: string | null
    readonly header: string | null
  }[]
  readonly parsed: readonly {
    readonly text: string
    readonly schemas: boolean
    readonly with?: string | null
    readonly error?: string
  }[]
  readonly headers: readonly { readonly text: string; readonly with: string | null; readonly back: string | null }[]
  readonly transforms: readonly TransformCase[]
  readonly configs: Readonly<Record<string, readonly KeyOfClass[]>>
}

export interface TransformCase {
  readonly type: string
  readonly config: Properties
  readonly record: GoldenRecord
  readonly result?: GoldenRecord | null
  readonly test?: boolean
  readonly error?: string | null
}

/** A record whose key, value and headers are in JsonConverter's schema-and-payload format. */
export interface GoldenRecord {
  readonly topic?: string
  readonly partition?: number | null
  readonly timestamp?: number | null
  readonly sink?: boolean
  readonly key: unknown
  readonly value: unknown
  readonly headers?: readonly { readonly key: string; readonly value: unknown }[]
}

export interface KeyOfClass {
  readonly name: string
  readonly type: string
  readonly importance: string
  readonly default?: string | null
}

export const GOLDEN = JSON.parse(readFileSync(new URL('golden/kafka.json', import.meta.url), 'utf8')) as Golden
