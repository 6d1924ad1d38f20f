import org.apache.logging.log4j.LogManager;
import org.apache.logging.log4j.Logger;

/** Logs as many numbered lines as its argument says. It pauses, so that the agent reads between rollovers. */
public class Orders {
    public static void main(String[] args) throws InterruptedException {
        Logger logger = LogManager.getLogger("shop");
        int count = Integer.parseInt(args[0]);
        for (int order = 0; order < count; order++) {
            logger.info("order {} placed", order);
            if (order % 100 == 99) {
                Thread.sleep(30);
            }
        }
        LogManager.shutdown();
    }
}
