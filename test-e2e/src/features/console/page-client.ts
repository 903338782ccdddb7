import { waitFor } from '../../harness/cluster/cluster-view.ts'

/** The interval for polling whether the console has read the cluster's state. */
const POLL_INTERVAL_MS = 500

/** A page as a browser receives it. */
export interface SeenPage {
  readonly status: number
  /** The page's text without tags, with whitespace collapsed. */
  readonly text: string
  readonly html: string
  /** The time to the last byte of the response. */
  readonly tookMs: number
}

/** An HTTP client that opens the pages of a console and submits their forms. */
export class PageClient {
  private readonly url: string

  constructor(url: string) {
    this.url = url
  }

  /** Resolves when the console has loaded the cluster's state for the first time. */
  async untilRead(timeoutMs: number): Promise<void> {
    await waitFor('the console', timeoutMs, () => this.data('/topics'), POLL_INTERVAL_MS)
  }

  async open(path: string): Promise<SeenPage> {
    const startMs = performance.now()
    const answer = await fetch(`${this.url}${path}`)
    return seen(answer.status, await answer.text(), startMs)
  }

  /** Fetches a page's data as JSON. Rejects if the page reports a problem. */
  async data<T>(path: string): Promise<T> {
    const answer = await fetch(`${this.url}${path}`, { headers: { accept: 'application/json' } })
    const text = await answer.text()
    if (!answer.ok) throw new Error(`${path} answered ${answer.status}: ${text}`)
    return JSON.parse(text) as T
  }

  /**
   * Fills in the form of a page, presses its button, and returns the page that follows. Rejects if there is no such
   * button, or if the change is rejected.
   */
  async press(path: string, button: string, typed: Readonly<Record<string, string>> = {}): Promise<SeenPage> {
    const page = await this.open(path)
    const forms = page.html.match(/<form method="post"[^]*?<\/form>/g) ?? []
    const form = forms.find((candidate) => textOf(candidate).includes(button))
    if (form === undefined) throw new Error(`${path} has no button "${button}": ${page.text}`)
    const startMs = performance.now()
    const answer = await fetch(`${this.url}${attribute(form, 'action')}`, {
      method: 'POST',
      body: new URLSearchParams([...fieldsOf(form), ...Object.entries(typed)]),
    })
    const next = seen(answer.status, await answer.text(), startMs)
    if (next.status !== 200) throw new Error(`"${button}" returned status ${next.status}: ${next.text}`)
    return next
  }
}

function seen(status: number, html: string, startMs: number): SeenPage {
  const main = /<main[^]*<\/main>/.exec(html)?.[0] ?? html
  return { status, html, text: textOf(main), tookMs: performance.now() - startMs }
}

function fieldsOf(form: string): [string, string][] {
  return (form.match(/<input[^>]*type="hidden"[^>]*>/g) ?? []).map((input) => [
    attribute(input, 'name'),
    attribute(input, 'value'),
  ])
}

function attribute(tag: string, name: string): string {
  return unescaped(new RegExp(`\\s${name}="([^"]*)"`).exec(tag)?.[1] ?? '')
}

function textOf(html: string): string {
  const text = html.replaceAll(/<(?:"[^"]*"|[^">])*>/g, ' ').replaceAll(/\s+/g, ' ')
  return unescaped(text).trim()
}

const CHARACTERS: Readonly<Record<string, string>> = { lt: '<', gt: '>', quot: '"', amp: '&', '#39': "'" }

function unescaped(text: string): string {
  return text.replaceAll(/&(lt|gt|quot|amp|#39);/g, (_, name: string) => CHARACTERS[name] ?? '')
}
