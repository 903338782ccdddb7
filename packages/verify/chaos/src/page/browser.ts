/** The DOM types that the page's scripts use. They are declared here because the package is compiled for Node. */
export interface PageElement {
  textContent: string
  value: string
  hidden: boolean
  readonly clientWidth: number
  readonly offsetTop: number
  scrollTop: number
  readonly dataset: Readonly<Record<string, string>>
  append(...children: (PageElement | string)[]): void
  replaceChildren(...children: (PageElement | string)[]): void
  setAttribute(name: string, value: string): void
  addEventListener(type: string, listener: (event: PagePointer) => void): void
  getBoundingClientRect(): { readonly left: number }
  scrollIntoView(): void
  setPointerCapture(pointer: number): void
}

export interface PagePointer {
  readonly clientX: number
  readonly pointerId: number
}

export interface PageDocument {
  getElementById(id: string): PageElement
  createElement(name: string): PageElement
  createElementNS(space: string, name: string): PageElement
  querySelectorAll(selector: string): Iterable<PageElement>
}
