import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** File contents by name. */
export type Files = ReadonlyMap<string, Buffer>

/** The size of a cluster. The first `controllers` pods are also controllers. */
export interface Shape {
  readonly nodes: number
  readonly controllers: number
  /** The DNS domain of the pods. Charts before 0.3 do not record it. */
  readonly domain?: string
}

/** What the templates write to release.json. */
export interface Release extends Shape {
  readonly name: string
  readonly namespace: string
  readonly domain: string
  readonly processes: number | 'auto'
  /** What the Secrets contain: a properties file for each node, or only certificates. */
  readonly security: 'none' | 'properties' | 'certificates'
  /** The external address of each pod. The list is empty without external access. */
  readonly external: readonly string[]
  /** The label of a Kubernetes node that becomes `broker.rack`, or an empty string. */
  readonly rackLabel: string
  /** The values of `--override`. */
  readonly overrides: readonly string[]
}

/** The difference between the node IDs of consecutive processes in a pod. */
export const ID_DISTANCE = 1_000

export const ordinals = (count: number): number[] => Array.from({ length: count }, (_, at) => at)

export const podHost = ({ name, domain }: Release, ordinal: number): string => `${name}-${ordinal}.${domain}`

export const print = (line: string): void => void process.stdout.write(`${line}\n`)

/** Reads a mounted ConfigMap or Secret. */
export function readFiles(directory: string): Files {
  const names = existsSync(directory) ? readdirSync(directory) : []
  const files = names.filter((name) => statSync(join(directory, name)).isFile())
  return new Map(files.map((name) => [name, readFileSync(join(directory, name))]))
}

/** Returns the last value of a key in a properties file, or an empty string. It resolves only simple escapes. */
export function setting(file: Buffer | undefined, key: string): string {
  const text = String(file ?? '').replaceAll(/\\\r?\n[ \t]*/g, '')
  const matches = text.matchAll(new RegExp(`^[ \t]*${key.replaceAll('.', '\\.')}[ \t]*[=:](.*)`, 'gm'))
  const value = [...matches].at(-1)?.[1] ?? ''
  return value.trim().replaceAll(/\\(.)/g, (_, escaped: string) => (escaped === 'n' ? '\n' : escaped))
}

/** Returns the shape of the installed release from its ConfigMap, or null before the first installation. */
export function installedShape(configMap: Files): Shape | null {
  if (configMap.has('release.json')) return JSON.parse(String(configMap.get('release.json'))) as Shape
  if (configMap.size === 0) return null
  // In charts before 0.3, every pod is a voter.
  const { length } = setting(configMap.get('server.properties'), 'controller.quorum.voters').split(',')
  return { nodes: length, controllers: length }
}
