// Whether the screen is so narrow that secondary controls are folded away. The style sheets use the same width.

import { useLayoutEffect, useState } from "preact/hooks";

export function useIsPhone(): boolean {
  const [media] = useState(() => matchMedia("(max-width: 700px)"));
  const [isPhone, setPhone] = useState(media.matches);
  useLayoutEffect(() => {
    const update = () => setPhone(media.matches);
    media.addEventListener("change", update);
    return () => media.removeEventListener("change", update);
  }, []);
  return isPhone;
}
