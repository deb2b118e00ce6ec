/** Requests from a manager the worker to fetch a layer from: `/bundles?source=DIGEST`. */
import * as v from "valibot";
import type { NodeId } from "../../ids.ts";
import { type Decoded, id, shortText } from "../../schema.ts";
import { decode } from "../../wire/codec.ts";
import type { ArchiveFetchDeps } from "../bundle/archive-link.ts";

/** Timeout for finding a node that has a layer. After it the managers supply the layer. */
const LAYER_SOURCE_TIMEOUT_MS = 5000;

const layerSourceSchema = v.object({ expect: id<NodeId>(), address: shortText });
export type LayerPeer = Decoded<typeof layerSourceSchema>;

/** Resolves undefined if the layer should come from the managers. */
export function findLayerPeer(
  { network, managers }: ArchiveFetchDeps,
  digest: string,
): Promise<LayerPeer | undefined> {
  const [address] = managers();
  if (address === undefined) return Promise.resolve(undefined);
  const query = new URLSearchParams({ source: digest }).toString();
  return new Promise((resolve) => {
    const end = (source?: LayerPeer): void => {
      clearTimeout(timeout);
      resolve(source);
      dial.cancel();
    };
    const timeout = setTimeout(end, LAYER_SOURCE_TIMEOUT_MS);
    const dial = network.dial(
      { address, path: "/bundles", query, expectRole: "manager" },
      {
        opened: () => undefined,
        message: (bytes) => {
          const source = decode(layerSourceSchema, bytes);
          end(source.ok ? source.value : undefined);
        },
        closed: () => end(),
      },
    );
  });
}
