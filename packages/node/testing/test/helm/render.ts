import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { type NodeConfig, readNodeConfig } from '@millrace/server'
import { expect } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { podFiles, type Sources } from '../../../../../deploy/helm/files/pod-files.ts'
import type { Files, Release } from '../../../../../deploy/helm/files/release.ts'

export const CHART = fileURLToPath(new URL('../../../../../deploy/helm', import.meta.url))
export const HAS_HELM = spawnSync('helm', ['version']).error === undefined
export const DOMAIN = 'millrace-nodes.default.svc.cluster.local'

interface Container {
  readonly command: readonly string[]
  readonly args: readonly string[]
}

export interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly data: Readonly<Record<string, string>>
  readonly spec: {
    readonly replicas: number
    readonly template: {
      readonly spec: {
        readonly containers: readonly [Container]
        readonly affinity: { readonly podAntiAffinity: object }
      }
    }
  }
}

export function helm(command: string, values: readonly string[], chart = CHART): SpawnSyncReturns<string> {
  const args = [...command.split(' '), chart, '--namespace=default', ...values.map((value) => `--set=${value}`)]
  return spawnSync('helm', args, { encoding: 'utf8' })
}

export function renderChart(chart: string, values: readonly string[]): Manifest[] {
  const { status, stdout, stderr } = helm('template millrace', values, chart)
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  return parseAllDocuments(stdout).map((document) => {
    expect(document.errors).toEqual([])
    return document.toJS() as Manifest
  })
}

export const render = (...values: string[]): Manifest[] => renderChart(CHART, values)

export const find = (manifests: readonly Manifest[], kind: string): Manifest =>
  manifests.find((each) => each.kind === kind) as Manifest

/** The arguments of `millrace` in the nodes' pods. */
export const argumentsOf = (manifests: readonly Manifest[]): readonly string[] =>
  find(manifests, 'StatefulSet').spec.template.spec.containers[0].args

export function sourcesOf(manifests: readonly Manifest[], secrets: Files = new Map()): Sources {
  const { 'release.json': release = '', 'server.properties': common = '' } = find(manifests, 'ConfigMap').data
  return { release: JSON.parse(release) as Release, common: Buffer.from(common), secrets }
}

/** Returns the configuration of a pod's node, which must be valid. */
export function nodeOf(manifests: readonly Manifest[], index: number, secrets?: Files): NodeConfig {
  const text = String(podFiles(sourcesOf(manifests, secrets), index).get('server.properties'))
  const overrides = argumentsOf(manifests).filter((_, at, all) => all[at - 1] === '--override')
  const { config, problems, withoutEffect } = readNodeConfig([text, ...overrides].join('\n'), 'localhost')
  expect({ problems, withoutEffect }).toEqual({ problems: [], withoutEffect: [] })
  return config as NodeConfig
}
