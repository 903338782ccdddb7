// The part of @huggingface/transformers that support.ts uses. This repository does not install it, because it is large;
// `npm run e2e -- streams-model` does.
declare module '@huggingface/transformers' {
  export function pipeline(
    task: 'feature-extraction',
    model: string,
    options: { readonly dtype: 'q8' },
  ): Promise<
    (
      texts: string[],
      options: { readonly pooling: 'mean'; readonly normalize: boolean },
    ) => Promise<{ tolist(): unknown[] }>
  >
}
