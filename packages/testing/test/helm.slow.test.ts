// Renders the chart of deploy/ with Helm, on machines that have it, and starts what the pods would start.
import { execFileSync, spawnSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readNodeConfig } from '@millrace/server'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'

const CHART = fileURLToPath(new URL('../../../deploy/helm', import.meta.url))

interface Container {
  readonly command: readonly string[]
  readonly args: readonly string[]
}

interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly data: Readonly<Record<string, string>>
  readonly spec: {
    readonly replicas: number
    readonly template: { readonly spec: { readonly containers: readonly [Container] } }
  }
}

const helm = (command: string, values: readonly string[]): ReturnType<typeof spawnSync> =>
  spawnSync('helm', [...command.split(' '), CHART, ...values.flatMap((value) => ['--set', value])], {
    encoding: 'utf8',
  })

function render(...values: string[]): Manifest[] {
  const { status, stdout, stderr } = helm('template millrace', values)
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  return parseAllDocuments(String(stdout)).map((document) => document.toJS() as Manifest)
}

const find = (manifests: readonly Manifest[], kind: string): Manifest =>
  manifests.find((each) => each.kind === kind) as Manifest

describe.skipIf(spawnSync('helm', ['version']).error !== undefined)('the Helm chart', () => {
  let folder: string

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'millrace-helm-'))
    // The pod's shell starts this program, which prints its arguments.
    writeFileSync(join(folder, 'millrace'), '#!/bin/sh\nprintf "%s\\n" "$@"\n')
    chmodSync(join(folder, 'millrace'), 0o755)
  })

  afterAll(() => rmSync(folder, { recursive: true }))

  /** The arguments of `millrace` in pod `index`. */
  function argumentsOf(manifests: readonly Manifest[], index: number): string[] {
    const [{ command, args }] = find(manifests, 'StatefulSet').spec.template.spec.containers
    const env = { PATH: `${folder}:${process.env['PATH']}`, HOSTNAME: `millrace-${index}`, DOMAIN: 'nodes' }
    const [shell = '', ...options] = command
    return execFileSync(shell, [...options, ...args], { env, encoding: 'utf8' })
      .trimEnd()
      .split('\n')
  }

  it('has no faults that Helm knows', () => {
    expect(helm('lint --strict', [])).toMatchObject({ status: 0 })
  })

  it.each([1, 3, 5])('gives each of %i nodes settings that it accepts, and a vote', (nodes) => {
    const manifests = render(`nodes=${nodes}`, 'settings.log\\.retention\\.bytes=100000000000')
    expect(find(manifests, 'StatefulSet').spec.replicas).toBe(nodes)
    const text = find(manifests, 'ConfigMap').data['server.properties'] as string
    expect(text).toContain('log.retention.bytes=100000000000\n')
    for (let index = 0; index < nodes; index++) {
      const overrides = argumentsOf(manifests, index).filter((_, at, all) => all[at - 1] === '--override')
      const { config, problems, withoutEffect } = readNodeConfig([text, ...overrides].join('\n'), 'localhost')
      expect({ problems, withoutEffect }).toEqual({ problems: [], withoutEffect: [] })
      expect(config?.nodeId).toBe(index + 1)
      expect(config?.voters.map(({ id }) => id)).toEqual(Array.from({ length: nodes }, (_, at) => at + 1))
    }
  })

  it('gives nodes and their service a schema registry if somebody wants it', () => {
    const manifests = render('schemaRegistryPort=8081')
    expect(argumentsOf(manifests, 0)).toContain('schema.registry.listener=:8081')
    const text = JSON.stringify(manifests.filter(({ kind }) => kind === 'Service'))
    expect(text).toContain('{"name":"schemas","port":8081,"targetPort":"schemas"}')
    expect(JSON.stringify(render())).not.toContain('schemas')
  })

  it('gives nodes a console, and a service that sends each browser to one of them', () => {
    const manifests = render()
    expect(argumentsOf(manifests, 0)).toContain('console.listener=:8090')
    const service = manifests.find(({ metadata }) => metadata.name === 'millrace-console')
    expect(service).toMatchObject({
      spec: { sessionAffinity: 'ClientIP', ports: [{ port: 8090, targetPort: 'console' }] },
    })
    expect(JSON.stringify(render('consolePort=0'))).not.toContain('console')
  })

  it('passes settings whole to secured nodes, and the number of processes', () => {
    const manifests = render('security.secret=s', 'processes=auto', "settings.broker\\.rack=it's a rack")
    expect(argumentsOf(manifests, 2).join(' ')).toBe(
      "server --config /etc/millrace/node-3.properties --override broker.rack=it's a rack --override num.partitions=3 --override console.listener=:8090 --nodes auto",
    )
  })

  it.each(['nodes=2', 'settings.node\\.id=7', 'unknown=1'])('refuses %s', (value) => {
    expect(helm('template millrace', [value]).status).not.toBe(0)
  })
})
