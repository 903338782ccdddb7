import { createClient } from '@millrace/client'
import type { SchemaRegistry } from '@millrace/registry'
import { MemoryLogger } from '@millrace/runtime'
import type { TestCluster } from '@millrace/testing'
import { expect, vi } from 'vitest'
import { type Console, type ConsoleAuth, startConsole } from '../../src/index.ts'
import { snapshot, view } from '../snapshot.ts'

type Fields = Readonly<Record<string, string>>

export interface Shown {
  readonly status: number
  readonly url: string
  readonly markup: string
  readonly text: string
}

/** Starts a console with an empty snapshot, so that its pages must read everything directly from the cluster. */
export function consoleOf(
  { connection }: TestCluster,
  authenticator: ConsoleAuth,
  schemas?: SchemaRegistry,
): Promise<Console> {
  return startConsole({
    cluster: {
      client: createClient(connection),
      nodes: null,
      authenticator,
      ...(schemas !== undefined && { schemas }),
    },
    watch: { ...view(snapshot()), start: () => undefined, stop: () => undefined },
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
}

/** A browser without scripts. */
export class Tab {
  private cookie = ''
  private readonly site: Console

  constructor(site: Console) {
    this.site = site
  }

  async logIn(user: string, password: string): Promise<this> {
    const body = new URLSearchParams({ user, password })
    const response = await fetch(`${this.site.url}/login`, { method: 'POST', body, redirect: 'manual' })
    this.cookie = response.headers.get('set-cookie')?.split(';')[0] ?? ''
    return this
  }

  /** Reloads the page until none of its jobs is running. */
  open(url: string): Promise<Shown> {
    const load = async (): Promise<Shown> => {
      const page = await this.load(url)
      expect(page.markup).not.toContain('<progress')
      return page
    }
    return vi.waitFor(load, { timeout: 60_000 })
  }

  /** Submits the form with this button, and waits for the jobs of the next page. */
  async press(page: Shown, button: string, filled: Fields = {}): Promise<Shown> {
    const { action, fields } = formWith(page, button)
    const next = await this.post(action, { ...fields, ...filled })
    return next.status === 200 ? this.open(next.url) : next
  }

  post(url: string, fields: Fields): Promise<Shown> {
    return this.load(url, { method: 'POST', body: new URLSearchParams(fields) })
  }

  async load(url: string, init: RequestInit = {}): Promise<Shown> {
    const response = await fetch(new URL(url, this.site.url), { ...init, headers: { cookie: this.cookie } })
    const markup = await response.text()
    const text = markup.slice(markup.indexOf('<main'), markup.indexOf('</main>')).replaceAll(/(?:<[^>]*>|\s)+/g, ' ')
    return { status: response.status, url: response.url, markup, text }
  }
}

export function formWith({ markup, text }: Shown, button: string): { action: string; fields: Fields } {
  const form = markup.match(/<form[^]*?<\/form>/g)?.find((candidate) => candidate.includes(`>${button}</button>`))
  if (form === undefined) throw new Error(`There is no button "${button}" in: ${text}`)
  const inputs = form.matchAll(/type="hidden" name="([^"]*)" value="([^"]*)"/g)
  const fields = Object.fromEntries(Array.from(inputs, ([, name, value]) => [name, value]))
  return { action: /action="([^"]*)"/.exec(form)?.[1] ?? '', fields }
}
