import { html, type Markup } from '@millrace/base'

/** The URLs of the files that each page loads. */
export interface PageAssets {
  readonly style: string
  readonly script: string
}

export function renderDocument(title: string, body: Markup, { style, script }: PageAssets): string {
  return `<!doctype html>\n${
    html`<html lang="en">
      <head>
        <meta charset="utf-8" />
        <title>${title}</title>
        <meta name="viewport" content="width=device-width" />
        <link rel="icon" href="data:," />
        <link rel="stylesheet" href="${style}" />
        <script type="module" src="${script}"></script>
      </head>
      <body>
        ${body}
      </body>
    </html>`.text
  }`
}
