// Tests the checks of `npm run api`. Each case is a one-file package, and all cases are compiled together.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { exemptionOf, findBreaks } from '../../../scripts/api/compatibility.ts'
import { findUndocumented } from '../../../scripts/api/doc-comments.ts'
import { createReports, type Report } from '../../../scripts/api/report.ts'
import type { Exemption } from '../../../scripts/api/surface.ts'
import { ROOT } from '../../../scripts/workspace.ts'

const RELEASED = `
interface Base { signal?: AbortSignal; }
export interface Options extends Base { name: string; size?: number | string; retry?: { times?: number; delay?: number; }; }
export interface Result { offset: number; key: string | null; }
export type Code = 'A' | 'B';
declare class Pool { take(): void; }
export declare class Client<V = string> {
  constructor(pool: Pool);
  private secret;
  send(value: V, topic: string | null, partition?: number): Promise<Result>;
  run(handler: (result: Result) => void): void;
  run(count: number): void;
  close(): void;
  static parse(text: string): Code;
}
export declare class Failure extends Error { constructor(code: Code); }
export declare function create(options: Options): Client;
export declare const SETTINGS: { url: { type: 'STRING'; doc: 'A URL.'; }; };
/** @deprecated */
export declare function connect(): void;
export interface Limits { /** @deprecated */ least?: number; lossy?: boolean; rate?: number; }
export interface Mode { isStrict?: boolean; }
export declare function limit(limits: Limits, mode: Mode): void;
export declare function guess(): void;
`

const CHANGELOG = `
## Version 0.5
Remove \`guess\`, \`Limits.lossy\` and \`Mode\`. You can create more.

## Version 0.4
Call \`create\`.
`

/** Each change is a text replacement in `RELEASED`. Breaking changes also list the start of the expected message. */
const BREAKS = [
  ['a renamed function', 'function create', 'function open', 'create is no longer exported'],
  ['a type that is not exported', 'export type Code', 'type Code', 'Code is no longer exported'],
  [
    'a class that is only a type',
    'export declare class Client',
    'export type { Client }; declare class Client',
    'Client is now',
  ],
  ['a removed method', 'close(): void;', '', 'Client.close'],
  ['a method that is marked internal', 'close()', '/** @internal */ close()', 'Client.close'],
  ['a removed overload', 'run(count: number): void;', '', 'Client.run'],
  ['a removed parameter', ', partition?: number', '', 'Client.send'],
  ['a parameter that became required', 'partition?: number', 'partition: number | undefined', 'Client.send'],
  ['a narrower parameter', 'topic: string | null', 'topic: string', 'Client.send'],
  ['another result', 'Promise<Result>', 'Result', 'Client.send'],
  ['another argument of a callback', '(result: Result)', '(result: Result[])', 'Client.run'],
  ['a changed static method', 'text: string', 'text: Uint8Array', 'Client.parse'],
  ['a changed constructor', 'code: Code', 'code: Code, fix: string', 'Failure.constructor'],
  ['a removed base class', ' extends Error', '', 'Failure'],
  ['a removed option', 'size?: number | string;', '', 'Options.size'],
  ['a removed nested option', 'delay?: number;', '', 'Options.retry.delay is gone'],
  ['a removed inherited option', ' extends Base', '', 'Options'],
  ['a narrower option', 'number | string', 'number', 'Options.size'],
  ['a new required option', 'name: string;', 'name: string; id: number;', 'Options'],
  ['a result that may be missing', 'offset: number', 'offset?: number', 'Result.offset'],
  ['a removed member of a union', " | 'B'", '', 'Code'],
  ["a connector's renamed setting", 'url:', 'uri:', 'SETTINGS.url is gone'],
  ['a removed neighbor of an option that the changelog names', 'rate?: number;', '', 'Limits.rate'],
] as const

const COMPATIBLE = [
  ['a removed function that was deprecated', '/** @deprecated */\nexport declare function connect(): void;', ''],
  ['a removed option that was deprecated', '/** @deprecated */ least?: number;', ''],
  ['a removed function that the changelog names', 'export declare function guess(): void;', ''],
  ['a removed option that the changelog names', 'lossy?: boolean;', ''],
  ['a changed type that the changelog names', 'isStrict?: boolean;', 'level: number;'],
  ['a new method', 'close(): void;', 'close(): void; flush(): void;'],
  ['a new optional parameter', 'close()', 'close(timeoutMs?: number)'],
  ['a new option', 'name: string;', 'name: string; id?: number;'],
  ['an option that became optional', 'name: string', 'name?: string'],
  [
    'options that got a type',
    '{ times?: number; delay?: number; }; }',
    'Retry; } interface Retry { times?: number; delay?: number; }',
  ],
  ['a new field of a result', 'offset: number;', 'offset: number; size: number;'],
  ['a narrower result', 'key: string | null', 'key: string'],
  ['a new member of a union', "'B'", "'B' | 'C'"],
  ['a renamed type that was not exported', 'Base', 'Abortable'],
  ['a changed constructor that users cannot call', 'pool: Pool', 'pool: Pool, size: number'],
  ["a setting's new description", 'A URL.', 'An address.'],
] as const

/** Builds a report for each file, using its index as the package name. */
function reportsOf(files: readonly string[], isExempt?: Exemption): ReadonlyMap<string, Report> {
  const workspace = { read: (path: string) => files[Number(path)] as string, locate: () => null }
  return createReports(workspace, new Map(files.map((_, index) => [String(index), String(index)])), isExempt)
}

describe('the comparison with a release', () => {
  const changes = [...BREAKS, ...COMPATIBLE]
  let messages: readonly string[]

  function messagesOf(change: string): string[] {
    const prefix = `${changes.findIndex(([name]) => name === change)}: `
    return messages.filter((message) => message.startsWith(prefix)).map((message) => message.slice(prefix.length))
  }

  beforeAll(() => {
    mkdirSync(join(ROOT, '.cache'), { recursive: true })
    const directory = mkdtempSync(join(ROOT, '.cache', 'api-'))
    const current = reportsOf(changes.map(([, from, to]) => RELEASED.replaceAll(from, to)))
    messages = findBreaks(
      reportsOf([...changes.map(() => RELEASED), RELEASED], exemptionOf(CHANGELOG, '0.4.0')),
      current,
      directory,
    )
    return () => rmSync(directory, { recursive: true })
  })

  it.each(BREAKS)('refuses %s', (change, _from, _to, message) => {
    expect(messagesOf(change)).toContainEqual(expect.stringMatching(`^${message}\\b`))
  })

  it.each(COMPATIBLE)('accepts %s', (change, from, _to) => {
    expect(RELEASED).toContain(from)
    expect(messagesOf(change)).toEqual([])
  })

  it('refuses a removed package, and names a package in each message', () => {
    expect(messages).toContain(`${changes.length}: the package is gone`)
    expect(messages.filter((message) => !/^\d+: /.test(message))).toEqual([])
  })
})

it('finds functions and options without a useful doc comment', () => {
  const file = `
export interface Options { /** Default 3 s. */ timeoutMs?: number; name: string; /** The rack. */ rack?: string; }
export interface Client { size: number; close(): void; /** Uses \`force\`. */ stop(how: { force?: true; wait?: true; }): void; }
/** Creates a client. */
export declare function createClient(options: Options): Client;
export declare function hash(): number;`
  expect([...reportsOf([file]).values()].flatMap(findUndocumented)).toEqual([
    '0: createClient has no @example',
    '0: Options.timeoutMs has a doc comment that does not begin with its purpose',
    '0: Options.name has no doc comment',
    '0: Client.close has no doc comment',
    '0: Client.stop.wait has no doc comment',
    '0: hash has no doc comment',
  ])
})
